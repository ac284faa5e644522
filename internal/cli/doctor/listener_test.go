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
	ports "github.com/kuberelay/kuberelay/internal/testing/port"
)

func TestTheAdvertisedURLMustLeadToTheListenersCertificate(t *testing.T) {
	other := fakeapi.New(t, fakeapi.Options{})
	dir := newFolder(t, other)
	files := &config.ListenerTLS{CertFile: dir.path("tls.crt"), KeyFile: dir.path("tls.key")}
	pair, err := tls.LoadX509KeyPair(files.CertFile, files.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	own := httptest.NewUnstartedServer(http.NotFoundHandler())
	own.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	own.StartTLS()
	defer own.Close()
	d := &doctor{options: Options{Timeout: plenty}, now: time.Now}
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
}
