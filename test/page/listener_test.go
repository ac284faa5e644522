//go:build page

package page

import (
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// What a person opens in a browser is answered, and what a page asks for on the same
// connection is not.
func TestABrowserAtATLSListener(t *testing.T) {
	for _, protocol := range []string{"h2", "http/1.1"} {
		t.Run(protocol, func(t *testing.T) {
			r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Listeners[1].HTTP2 = protocol == "h2" })
			p := chromium.open(t, "about:blank", desk)
			p.do("Security.setIgnoreCertificateErrors", map[string]any{"ignore": true}, nil)
			p.do("Network.setExtraHTTPHeaders", map[string]any{"headers": map[string]string{"Authorization": "Bearer " + testdaemon.BobToken}}, nil)
			p.do("Page.navigate", map[string]any{"url": "https://" + r.Daemon.Addr("tls").String() + testdaemon.Pods}, nil)
			p.await(`document.body?.textContent === 'fine'`)
			var used string
			if p.eval(`performance.getEntriesByType('navigation')[0].nextHopProtocol`, &used); used != protocol {
				t.Errorf("the browser used %q", used)
			}
			var status int
			if p.eval(`fetch(location.href).then(r => r.status)`, &status); status != 403 {
				t.Errorf("a request of the page: %d", status)
			}
		})
	}
}
