package frontend

import (
	"crypto/x509"
	"net/http"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
)

// Passing returns the [Service] of a passthrough listener. Its handler serves the HTTP connections that were
// accepted before the listener's mode changed.
func Passing(c config.Listener, settings *passthrough.Settings) *Service {
	nothing := func() {}
	return &Service{
		Config: c, Passthrough: settings, Drain: nothing, Remove: nothing,
		EndCertificates: func(func([]*x509.Certificate) bool) {},
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Connection", "close")
			http.Error(w, "kuberelay: the listener's mode is now "+string(c.Mode), http.StatusMisdirectedRequest)
		}),
	}
}
