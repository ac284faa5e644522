package setup

import (
	"crypto/x509"
	"fmt"
	"time"

	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// takeCertificates installs this host's certificates and keys, unless another CA issued them.
//
// The dates of a certificate come from the sender's clock, which may be or have been wrong. So they never replace a
// valid certificate with an invalid one, and tell which is older only where the history cannot.
func (r *renewal) takeCertificates(bundled map[string]hostbundle.File, trusted []*x509.Certificate) error {
	var installed error // returned only if no certificate is new: an interrupted run may have installed some
	changes := len(r.Changes)
	for _, c := range configdir.HostCertificates(r.cfg) {
		chain := bundled[c.CertFile]
		key := bundled[c.KeyFile]
		delete(bundled, c.CertFile)
		delete(bundled, c.KeyFile)
		next := leafOf(chain.Content)
		old := leafOf(filestate.Content(c.CertFile)) // a damaged file is replaced
		inBundle := chain.Content != nil && key.Content != nil
		fromOtherCA := old.Raw != nil && !issuedBy(old, trusted)
		mayStay := !r.NewAuthority && isValid(old)
		isEarlier := mayStay && next.NotBefore.Before(old.NotBefore) && !r.ahead
		notNewer := fmt.Errorf("the bundle is not newer than %s: write a new one with kuberelay hosts add --replace %s",
			c.CertFile, r.cfg.Host.Name)
		switch {
		case !inBundle || fromOtherCA:
			r.warn(externalCAWarning, c.CertFile, describeExpiry(old.NotAfter))
		case !r.NewAuthority && next.Equal(old): // --new-authority may be repeated
			installed = notNewer
		case isEarlier && (r.behind || r.received.Sender == nil):
			return notNewer
		case mayStay && !isValid(next):
			r.fail("%s is kept, because the bundle's %s, and update again", c.CertFile, describeInvalid(next))
		case isEarlier:
			r.warn("%s is kept, because the bundle's begins earlier: the bundle is old, or a clock is or was wrong", c.CertFile)
		default:
			r.put(key)
			r.put(chain)
			r.warnOfMissingNames(c, next)
			r.Changes = append(r.Changes, c.CertFile+" "+describeExpiry(next.NotAfter))
		}
	}
	if len(r.Changes) == changes {
		return installed
	}
	return nil
}

func isValid(c *x509.Certificate) bool {
	now := time.Now()
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}

// describeInvalid completes a sentence about a certificate that is not valid now.
func describeInvalid(c *x509.Certificate) string {
	format := func(t time.Time) string { return t.UTC().Format(time.RFC3339) }
	return fmt.Sprintf("is valid only from %s to %s, and this host's time is %s: correct the clock of this host or of the sender",
		format(c.NotBefore), format(c.NotAfter), format(time.Now()))
}
