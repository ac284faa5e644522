package enforce

import (
	"crypto/x509"

	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// EndCertificates ends the requests at a listener whose clients' certificates are no longer trusted. Call it after
// the listener's client CAs have changed.
func (e *Enforcer) EndCertificates(listener string, trusted func([]*x509.Certificate) bool) {
	e.o.Registry.Revoke(func(c *accesscontrol.Caller) error {
		if c.Listener != listener {
			return nil
		}
		if presented := c.Identity.Certificates(); presented != nil && !trusted(presented) {
			return accesscontrol.ErrClientCAReplaced
		}
		return nil
	})
}
