package crl

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"
)

// Lists are the revocation lists of all authorities of a listener. They are immutable.
type Lists struct {
	All       []*List
	digest    [sha256.Size]byte   // of the file
	withdrawn []*x509.Certificate // authorities that another one's list revokes
}

// List is one authority's.
type List struct {
	Issuer  string    // the authority's name, quoted
	Issued  time.Time // thisUpdate
	Expires time.Time // when there must be a newer list

	number    *big.Int // counts the authority's lists; nil: it does not number them
	authority *x509.Certificate
	scope     scope
	revoked   map[string]struct{} // by the bytes of the serial number
}

// Soon is how long before a list expires there should be a newer one: many are published once
// a day.
const Soon = 6 * time.Hour

// Revoked returns how many certificates the list revokes.
func (l *List) Revoked() int { return len(l.revoked) }

// Expired reports whether there must be a newer list.
func (l *List) Expired(now time.Time) bool { return now.After(l.Expires) }

func (l *List) names(c *x509.Certificate) bool {
	_, found := l.revoked[string(c.SerialNumber.Bytes())]
	return found
}

// by returns the list of an authority, which may have several certificates for one key;
// nil if there is none. Different authorities may have the same name, as those of kubeadm do.
func (l *Lists) by(authority *x509.Certificate) *List {
	for _, list := range l.All {
		if bytes.Equal(list.authority.RawSubject, authority.RawSubject) &&
			bytes.Equal(list.authority.RawSubjectPublicKeyInfo, authority.RawSubjectPublicKeyInfo) {
			return list
		}
	}
	return nil
}

// withdraw finds the authorities that are revoked themselves. They are trusted as they are,
// so no chain says who issued them.
func (l *Lists) withdraw(authorities []*x509.Certificate) error {
	for _, a := range authorities {
		for _, list := range l.All {
			switch {
			case !bytes.Equal(a.RawIssuer, list.authority.RawSubject) || a.CheckSignatureFrom(list.authority) != nil:
			case list.names(a):
				l.withdrawn = append(l.withdrawn, a)
			case !list.scope.covers(a) && l.by(a) != list:
				return list.uncovered(a)
			}
		}
	}
	return nil
}

func (l *List) uncovered(c *x509.Certificate) error {
	return fmt.Errorf("the revocation list of the CA %s is only for some of its certificates (issuing distribution point), and not for that of %s; use the complete list",
		l.Issuer, nameOf(c.Subject))
}

// ErrRevoked is of a certificate that its authority has revoked.
var ErrRevoked = errors.New("the certificate was revoked by its CA")

// Check returns nil if one of a certificate's verified chains is good: each certificate in
// it has an authority whose list is current and does not name it. Otherwise it returns
// [ErrRevoked], or why the lists do not say that the certificate is good.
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
	if slices.ContainsFunc(l.withdrawn, chain[len(chain)-1].Equal) {
		return ErrRevoked
	}
	for n, c := range chain[:len(chain)-1] {
		switch list := l.by(chain[n+1]); {
		case list == nil:
			unknown = fmt.Errorf("there is no revocation list of the CA %s", nameOf(c.Issuer))
		case list.names(c):
			return ErrRevoked
		case !list.scope.covers(c):
			unknown = list.uncovered(c)
		case list.Expired(now):
			unknown = fmt.Errorf("the revocation list of the CA %s expired at %s", list.Issuer, list.Expires.UTC().Format(time.RFC3339))
		}
	}
	return unknown
}

// After returns an error if one of the lists is older than the same authority's in before:
// somebody may have put it back, to make a revoked certificate valid again. before may be nil.
func (l *Lists) After(before *Lists) error {
	if before == nil {
		return nil
	}
	for _, list := range l.All {
		if old := before.by(list.authority); old != nil && list.precedes(old) {
			return fmt.Errorf("the list of the CA %s is older (%s) than the one in force (%s): get the CA's latest list, or restart kuberelay if this is the right one",
				list.Issuer, list.edition(), old.edition())
		}
	}
	return nil
}

// precedes reports whether l was issued before other. The number decides between two lists of
// one second, and if the authority's clock was set back. Where the numbers began anew, the time
// counts.
func (l *List) precedes(other *List) bool {
	order := 0
	if l.number != nil && other.number != nil {
		order = l.number.Cmp(other.number)
	}
	return l.Issued.Before(other.Issued) && order <= 0 || l.Issued.Equal(other.Issued) && order < 0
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

// Expires is when the first list expires; the zero time: there is none.
func (l *Lists) Expires() (first time.Time) {
	for _, list := range l.All {
		if first.IsZero() || list.Expires.Before(first) {
			first = list.Expires
		}
	}
	return first
}
