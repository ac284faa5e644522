package doctor

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	ports "github.com/kuberelay/kuberelay/internal/testing/port"
)

func TestTheAdvertisedURLMustLeadToTheListenersCertificate(t *testing.T) {
	other := fakeapi.New(t, fakeapi.Options{})
	dir := newFolder(t, other)
	expired := other.CA.Issue("relay", pki.Server("127.0.0.1"), pki.Until(time.Now().Add(-time.Hour))) // another check reports that
	write(t, dir.path("tls.crt"), string(expired.PEM))
	write(t, dir.path("tls.key"), string(expired.KeyPEM))
	files := &config.ListenerTLS{CertFile: dir.path("tls.crt"), KeyFile: dir.path("tls.key")}
	pair, err := tls.LoadX509KeyPair(files.CertFile, files.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	own := httptest.NewTestServer(t, http.NotFoundHandler())
	own.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	own.StartTLS()
	d := &doctor{options: Options{Timeout: plenty}, now: time.Now}
	d.running.Version = "v1"
	for _, c := range []struct {
		url, text string
		want      Verdict
	}{
		{own.URL, "presents this listener's certificate", OK},
		{"https://" + ports.Reserve(t), "refused", Warning},
		{other.URL, "failed to verify certificate", Warning},
	} {
		cfg := &config.Configuration{Listeners: []config.Listener{{Name: "team", AdvertiseURL: c.url, TLS: files}}}
		if f := first(t, checked(t, d.listeners(t.Context(), cfg, true)), "advertise-url"); f.Verdict != c.want || !strings.Contains(f.Text, c.text) {
			t.Errorf("%+v, want %s and %q", f, c.want, c.text)
		}
	}
	d.running.Version = "" // the process is frozen
	cfg := &config.Configuration{Listeners: []config.Listener{{Name: "team", AdvertiseURL: other.URL, TLS: files}}}
	if got := short(d.listeners(t.Context(), cfg, true)); strings.Contains(got, "advertise-url") {
		t.Errorf("the URL of a process that does not respond is blamed:\n%s", got)
	}
}
