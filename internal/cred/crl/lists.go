package crl

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"time"
)

// Lists are the revocation lists of all CAs of a listener. They are immutable.
type Lists struct {
	All        []*List
	digest     [sha256.Size]byte   // of the file
	revokedCAs []*x509.Certificate // CAs that a list revokes, or whose issuers are all revoked
}

// List is the revocation list of one CA.
type List struct {
	Issuer  string    // the CA's name, quoted
	Issued  time.Time // thisUpdate
	Expires time.Time // nextUpdate

	number    *big.Int // the CRL number; nil if the list has none
	authority *x509.Certificate
	scope     scope
	revoked   map[string]struct{} // by the bytes of the serial number
}

// Soon is how long before its expiry a list is due for replacement. Many CAs publish one a day.
const Soon = 6 * time.Hour

// Revoked returns how many certificates the list revokes.
func (l *List) Revoked() int { return len(l.revoked) }

// Expired reports whether the list is past its nextUpdate.
func (l *List) Expired(now time.Time) bool { return now.After(l.Expires) }

func (l *List) revokes(c *x509.Certificate) bool {
	_, found := l.revoked[string(c.SerialNumber.Bytes())]
	return found
}

// listOf returns the list of a CA, or nil if there is none. It compares name and key, because a CA may have
// several certificates for one key, and different CAs may have the same name, as kubeadm's do.
func (l *Lists) listOf(authority *x509.Certificate) *List {
	for _, list := range l.All {
		if bytes.Equal(list.authority.RawSubject, authority.RawSubject) &&
			bytes.Equal(list.authority.RawSubjectPublicKeyInfo, authority.RawSubjectPublicKeyInfo) {
			return list
		}
	}
	return nil
}

func (l *List) uncovered(c *x509.Certificate) error {
	return fmt.Errorf("the revocation list of the CA %s is only for some of its certificates (issuing distribution point), and not for that of %s; use the complete list",
		l.Issuer, nameOf(c.Subject))
}

// ErrRevoked means that a certificate's CA has revoked it.
var ErrRevoked = errors.New("the certificate was revoked by its CA")

// Check returns nil if one of a certificate's verified chains is good: for each certificate in the
// chain, the issuer's list is current and does not revoke it. Otherwise Check returns [ErrRevoked], or
// an error that says why the certificate's status is unknown.
func (l *Lists) Check(chains [][]*x509.Certificate, now time.Time) error {
	found := errors.New("the certificate has no verified chain")
	for _, chain := range chains {
		if len(chain) == 0 {
			continue
		}
		err := l.check(chain, now)
		if err == nil {
			return nil
		}
		if !errors.Is(found, ErrRevoked) {
			found = err
		}
	}
	return found
}

func (l *Lists) check(chain []*x509.Certificate, now time.Time) (unknown error) {
	if l.isRevokedCA(chain[len(chain)-1]) {
		return ErrRevoked
	}
	for n, c := range chain[:len(chain)-1] {
		switch list := l.listOf(chain[n+1]); {
		case list == nil:
			unknown = fmt.Errorf("there is no revocation list of the CA %s", nameOf(c.Issuer))
		case list.revokes(c):
			return ErrRevoked
		case !list.scope.covers(c):
			unknown = list.uncovered(c)
		case list.Expired(now):
			unknown = fmt.Errorf("the revocation list of the CA %s expired at %s",
				list.Issuer, list.Expires.UTC().Format(time.RFC3339))
		}
	}
	return unknown
}

// After returns an error if one of the lists is older than the same CA's list in before: somebody may
// have restored an old list to make a revoked certificate valid again. before may be nil.
func (l *Lists) After(before *Lists) error {
	if before == nil {
		return nil
	}
	for _, list := range l.All {
		if old := before.listOf(list.authority); old != nil && list.precedes(old) {
			return fmt.Errorf("the list of the CA %s is older (%s) than the one in force (%s): get the CA's latest list, or restart kuberelay if this is the right one",
				list.Issuer, list.edition(), old.edition())
		}
	}
	return nil
}

// precedes reports whether l was issued before other. The time decides, and the CRL number within one second.
// An earlier time with a higher number is ambiguous: the CA's clock was set back, or its numbering has
// restarted since. Such a list counts as newer only if it lifts no revocation.
func (l *List) precedes(other *List) bool {
	order := 0
	if l.number != nil && other.number != nil {
		order = l.number.Cmp(other.number)
	}
	if l.Issued.Equal(other.Issued) {
		return order < 0
	}
	if l.Issued.After(other.Issued) {
		return false
	}
	return order <= 0 || !l.revokesAllOf(other)
}

func (l *List) revokesAllOf(other *List) bool {
	for serial := range other.revoked {
		if _, found := l.revoked[serial]; !found {
			return false
		}
	}
	return true
}

func (l *List) edition() string {
	issued := "issued at " + l.Issued.UTC().Format(time.RFC3339)
	if l.number == nil {
		return issued
	}
	return fmt.Sprintf("number %d, %s", l.number, issued)
}

// Equal reports whether both were read from the same content.
func (l *Lists) Equal(other *Lists) bool { return l.digest == other.digest }

// Revoked returns how many certificates the lists revoke.
func (l *Lists) Revoked() (n int) {
	for _, list := range l.All {
		n += list.Revoked()
	}
	return n
}

// Expires returns the earliest expiry of the lists, or the zero time if there is no list.
func (l *Lists) Expires() (first time.Time) {
	for _, list := range l.All {
		if first.IsZero() || list.Expires.Before(first) {
			first = list.Expires
		}
	}
	return first
}
