package enforce

import (
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

var errAuthority = &flight.EndedError{Reason: flight.CloseRemoved, Message: "the authority of clients' certificates was replaced"}

// EndCertificates ends the requests at a listener whose clients were identified by a certificate.
// It is for a listener whose authority for clients has been replaced.
func (e *Enforcer) EndCertificates(listener string) {
	e.o.Registry.Revoke(func(c *proxy.Caller) error {
		if c.Listener == listener && strings.Contains(c.Identity.Method(), string(identify.Certificate)) {
			return errAuthority
		}
		return nil
	})
}
