//go:build page

package page

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/faultystatus"
)

func (p *tab) warnsOf(causes ...string) {
	p.t.Helper()
	for _, cause := range causes {
		if got := p.text("#warnings"); !strings.Contains(got, cause) {
			p.t.Errorf("the problems are %q, want %q", got, cause)
		}
	}
}

func TestThePageShowsEachProblem(t *testing.T) {
	r := startRelay(t, calm())
	p := chromium.open(t, r.base, desk)
	p.await(shown)
	for _, c := range faultystatus.All(time.Now()) {
		r.set(c.Status)
		var ignored bool
		p.eval(`document.dispatchEvent(new Event('visibilitychange'))`, &ignored) // the page refreshes at once
		p.await(fmt.Sprintf(`document.querySelector('#warnings li.%s:first-child')?.textContent.includes(%q) === true`, c.Severity, c.Cause))
		if got, want := p.text("#verdict"), map[bool]string{true: "✗", false: "! Attention"}[c.Severity == "error"]; !strings.HasPrefix(got, want) {
			t.Errorf("%s: the verdict is %q", c.Cause, got)
		}
	}
}

func TestThePageShowsFailingRequests(t *testing.T) {
	s := calm()
	s.Clusters[0].Failing, s.Clusters[0].Upstreams[0].Source = true, admin.SourceFlag
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	p.shows(map[string]string{
		"#verdict":              "✗ Degraded requests for cluster prod failed or were throttled within the last two minutes.",
		"#clusters .id + small": "configured",
	})
	p.warnsOf("Error: requests for cluster prod failed")
	p.screenshot("degraded")
}

func TestThePageTicksNoClusterInAnOutage(t *testing.T) {
	s := calm()
	s.Clusters[0].Outage = "cluster prod refuses the credential ann"
	for _, name := range []string{"ann", "bob"} {
		s.Credentials = append(s.Credentials, admin.CredentialStatus{Name: name, Error: "refused", Cause: "credential-refused"})
	}
	s.Config = &admin.ConfigStatus{NeedRestart: []string{"admin"}}
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	p.shows(map[string]string{
		"#verdict":                "✗ Outage requests for cluster prod are failing: cluster prod refuses the credential ann.",
		"#clusters h2 .tag":       "✗ failing",
		"#warnings li.error code": "kuberelay renew --kubeconfig=KUBECONFIG",
	})
	var backgrounds []string
	p.eval(`[...document.querySelectorAll('#warnings li')].map(li => getComputedStyle(li).backgroundColor)`, &backgrounds)
	if len(backgrounds) != 2 || backgrounds[0] == backgrounds[1] {
		t.Errorf("want one card for both errors, and another color for the warning: %q", backgrounds)
	}
	p.warnsOf("credential ann: refused", "credential bob: refused")
	p.screenshot("outage")
}

func TestThePageNamesTheCauseOfAnOutageOnce(t *testing.T) {
	const reason = "readyz check [etcd] failed"
	for _, ready := range []bool{true, false} {
		s := calm()
		c := &s.Clusters[0]
		for i := range c.Upstreams {
			c.Upstreams[i].State, c.Upstreams[i].Cause, c.Upstreams[i].Reason = "DEGRADED", "etcd", reason
		}
		if c.Ready = ready; !ready {
			c.Reason = "no API server is usable; all are DEGRADED (" + reason + ")"
		}
		p := chromium.open(t, startRelay(t, s).base, desk)
		p.await(shown)
		var above string
		p.eval(`[...document.querySelectorAll('#verdict, #warnings, #clusters section > p:not([hidden])')].map(e => e.innerText).join('\n')`, &above)
		if strings.Count(above, reason) != 1 || !strings.Contains(above, "each affected API server") {
			t.Errorf("above the table of servers, the page says:\n%s", above)
		}
	}
}
