package issued

import (
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// State says whether a certificate works, or why it does not.
type State string

// The states of a certificate. If several apply, it has the first.
const (
	// Expired means that the certificate has expired.
	Expired State = "expired"
	// Untrusted means that no listener trusts its CA, as after kuberelay renew --new-authority.
	Untrusted State = "untrusted"
	// Revoked means that the certificate itself is revoked, by an operator or in a revocation list.
	Revoked State = "revoked"
	// NoClient means that no client has its common name. It works again if one gets that name.
	NoClient State = "no-client"
	// Unknown means that it works unless it is revoked, and that the revocations are not known.
	Unknown State = "unknown"
	// ClientRevoked means that it works again when the revocation of its client or person ends.
	ClientRevoked State = "client-revoked"
	// Expiring means that it works, but expires within [expiry.Soon].
	Expiring State = "expiring"
	// Valid means that it works.
	Valid State = "valid"
)

// MayWork reports whether a certificate is accepted now, as far as is known.
func (s State) MayWork() bool { return s == Valid || s == Expiring || s == Unknown }

// Assess sets the state of each certificate. status is that of the running process, which knows the
// revocations; it is nil if the process does not respond.
func Assess(all []Certificate, cfg *config.Configuration, status *admin.Status, now time.Time) {
	a := assessor{now: now, clients: clientsByCommonName(cfg)}
	a.revocations, a.complete = revocationsIn(status)
	a.cutoffs = make(map[revocable.Holder][]string)
	for name := range a.revocations {
		if cutoff, is := revocable.CutoffOf(revocable.Name(name)); is {
			a.cutoffs[cutoff.Holder] = append(a.cutoffs[cutoff.Holder], name)
		}
	}
	type trustFiles struct{ ca, crl string }
	distinct := make(map[trustFiles]bool) // each copy of a CA would cost a signature check for each certificate
	for i := range cfg.Listeners {
		if t := cfg.Listeners[i].TLS; t != nil {
			distinct[trustFiles{t.ClientCAFile, t.ClientCRLFile}] = true
		}
	}
	for files := range distinct {
		// kuberelay check reports a file that cannot be used.
		authorities, _ := authority.ReadChain(files.ca)
		a.authorities = append(a.authorities, authorities...)
		if lists, err := crl.Read(files.crl, authorities); err == nil {
			a.lists = append(a.lists, lists)
		}
	}
	for i := range all {
		c := &all[i]
		if client := a.clients[c.CommonName]; client != nil {
			c.Client = client.Name
			if client.People != nil {
				c.person = revocable.OfPerson(client.Name, client.People.Prefix+c.CommonName).String()
			}
		}
		c.State, c.RevokedUntil = a.state(c)
	}
}

// assessor holds the data that determines a certificate's state.
type assessor struct {
	now         time.Time
	clients     map[string]*config.Client // by common name
	authorities []*x509.Certificate
	lists       []*crl.Lists
	revocations map[string]time.Time          // end times by name; zero: until it is lifted
	complete    bool                          // there are no other revocations
	cutoffs     map[revocable.Holder][]string // the names of those among the revocations
}

func (a *assessor) state(c *Certificate) (_ State, revokedUntil time.Time) {
	issued := func(by *x509.Certificate) bool { return c.leaf.CheckSignatureFrom(by) == nil }
	withdrawn := func(l *crl.Lists) bool {
		return errors.Is(l.Check([][]*x509.Certificate{{c.leaf, c.authority}}, a.now), crl.ErrRevoked)
	}
	cutoffs := slices.Clone(a.cutoffs[revocable.HolderOf(c.CommonName, c.authority)])
	cutoffs = slices.DeleteFunc(cutoffs, func(name string) bool { return !c.CoveredBy(name) })
	until, revoked := a.revoked(append(cutoffs, c.Name, c.serial())...)
	clientUntil, clientRevoked := a.revoked(c.Client, c.person)
	switch {
	case !a.now.Before(c.ExpiresAt):
		return Expired, time.Time{}
	case !slices.ContainsFunc(a.authorities, issued):
		return Untrusted, time.Time{}
	case slices.ContainsFunc(a.lists, withdrawn):
		return Revoked, time.Time{}
	case revoked:
		return Revoked, until
	case a.clients[c.CommonName] == nil:
		return NoClient, time.Time{}
	case !a.complete:
		return Unknown, time.Time{}
	case clientRevoked:
		return ClientRevoked, clientUntil
	case c.ExpiresAt.Sub(a.now) < expiry.Soon:
		return Expiring, time.Time{}
	}
	return Valid, time.Time{}
}

// revoked reports whether one of the names is revoked, and when the last revocation ends.
func (a *assessor) revoked(names ...string) (last time.Time, revoked bool) {
	for _, name := range names {
		switch until, found := a.revocations[name]; {
		case found && until.IsZero():
			return until, true
		case found && until.After(last):
			last = until
			revoked = true
		}
	}
	return last, revoked
}

// serial is the certificate's name without its CA.
func (c *Certificate) serial() string {
	serial, _, _ := strings.Cut(c.Name, "@")
	return serial
}

// CoveredBy reports whether revoking name would block the certificate. Call [Assess] first.
func (c *Certificate) CoveredBy(name string) bool {
	if cutoff, is := revocable.CutoffOf(revocable.Name(name)); is {
		return cutoff.Covers(c.leaf, c.authority)
	}
	return slices.Contains([]string{c.Name, c.serial(), c.Client, c.person}, name)
}

// revocationsIn returns the revocations in a status, and whether the list is complete. With very many
// clients, the status is truncated: it lists busy clients first, and then revoked ones. So the list is
// complete if it reaches an idle client that is not revoked. A status that sets RevokedTotal always lists
// all revocations.
func revocationsIn(s *admin.Status) (all map[string]time.Time, complete bool) {
	if s == nil {
		return nil, false
	}
	all = make(map[string]time.Time)
	complete = s.ClientsTotal <= len(s.Clients)
	for _, c := range s.Clients {
		if c.Revoked {
			all[c.Name] = c.RevokedUntil
		} else if c.InFlight+c.Watches+c.Upgrades == 0 {
			complete = true
		}
	}
	return all, complete || s.RevokedTotal > 0
}

// clientsByCommonName returns the client that each common name identifies.
func clientsByCommonName(cfg *config.Configuration) map[string]*config.Client {
	all := make(map[string]*config.Client)
	for i := range cfg.Clients {
		c := &cfg.Clients[i]
		for _, m := range c.Match {
			name := CommonName(m)
			if name == "" {
				continue
			}
			earlier := all[name]
			moreSpecific := earlier != nil && earlier.People != nil && c.People == nil
			if earlier == nil || moreSpecific {
				all[name] = c
			}
		}
	}
	return all
}

// CommonName returns the common name of the certificates that a match accepts; "" if it has none.
func CommonName(m identify.Match) string {
	if m.Certificate == nil {
		return ""
	}
	return m.Certificate.CommonName
}
