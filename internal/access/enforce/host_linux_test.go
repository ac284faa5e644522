package enforce_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/enforce"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// The accounts of [fakeAccounts]. Each has a group whose ID is the uid, and kr-dan is in kr-ann's instead.
var uids = map[string]uint32{"kr-ann": 42001, "kr-ben": 42002, "kr-cid": 42003, "kr-dan": 42004}

// fakeAccounts replaces the system's directory service. It fails while the returned file exists.
func fakeAccounts(t *testing.T) (outage string) {
	t.Helper()
	dir := t.TempDir()
	const script = `#!/bin/sh
[ -e "${0%/*}/outage" ] && exit 1
case "${3:-$2}" in
kr-ann|42001) user=kr-ann:x:42001 gid=42001;;
kr-ben|42002) user=kr-ben:x:42002 gid=42002;;
kr-cid|42003) user=kr-cid:x:42003 gid=42003;;
kr-dan|42004) user=kr-dan:x:42004 gid=42001;;
*) exit 2;;
esac
if [ "$1" = -G ]; then echo $gid; else echo $user; fi
`
	for _, program := range []string{"getent", "id"} {
		if err := os.WriteFile(filepath.Join(dir, program), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	return filepath.Join(dir, "outage")
}

// renameAccount renames a user of [fakeAccounts], and their group. outage is that function's result.
func renameAccount(t *testing.T, outage, from, to string) {
	t.Helper()
	for _, program := range []string{"getent", "id"} {
		path := filepath.Join(filepath.Dir(outage), program)
		script, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, bytes.ReplaceAll(script, []byte(from), []byte(to)), 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// host has the parts of a daemon that decide who is served. Without sockets, a test can call as any Unix user.
type host struct {
	*enforce.Enforcer
	t         *testing.T
	o         enforce.Options
	stateFile string
	keys      *identify.Issuers
}

func startHost(t *testing.T, cfg config.Configuration) *host {
	t.Helper()
	h := &host{t: t, stateFile: filepath.Join(t.TempDir(), "state", "state.json"), keys: identify.NewIssuers(time.Now)}
	if err := os.Mkdir(filepath.Dir(h.stateFile), 0o700); err != nil {
		t.Fatal(err)
	}
	h.restart(cfg)
	return h
}

func (h *host) restart(cfg config.Configuration) {
	h.t.Helper()
	if h.o.Store != nil {
		if err := h.o.Store.Flush(); err != nil {
			h.t.Fatal(err)
		}
	}
	store, err := decision.Open(h.stateFile, zap.NewNop(), stall.Subject{})
	if err != nil {
		h.t.Fatal(err)
	}
	h.o = enforce.Options{
		Store: store, Access: new(atomic.Pointer[accesscontrol.Access]), Registry: new(accesscontrol.Registry), Users: identify.NewUsers(),
		Log: zap.NewNop(), Event: func(admin.Event) {},
	}
	h.Enforcer = enforce.New(h.o)
	h.Grants = new(countedGrants)
	h.reload(cfg)
}

var anyMethod = identify.NewAccepted(identify.Methods())

// reload adopts a copy of cfg, so that the test may go on editing its clients and their lists of matches.
func (h *host) reload(cfg config.Configuration) {
	h.t.Helper()
	a := accesscontrol.Access{Clients: map[string]*accesscontrol.Client{}, Listeners: map[string]identify.Accepted{"": anyMethod}}
	cfg.Clients = slices.Clone(cfg.Clients)
	for i, c := range cfg.Clients {
		cfg.Clients[i].Match = slices.Clone(c.Match)
		a.Clients[c.Name] = &accesscontrol.Client{Name: c.Name, Seen: new(accesscontrol.Seen)}
	}
	var err error
	a.Directory, err = identify.NewDirectory(cfg.Identities(), identify.Options{Users: h.o.Users, Issuers: cfg.Issuers, OIDC: h.keys})
	if err != nil {
		h.t.Fatal(err)
	}
	h.Adopt(&cfg, a, nil)
}

func (h *host) revoke(name string, until time.Time) {
	h.t.Helper()
	h.decide(func() error { return h.Revoke(name, enforce.Owner{}, until, "has left") })
}

func (h *host) lift(name string) {
	h.t.Helper()
	h.decide(func() error { return h.o.Store.Unrevoke(name) })
}

func (h *host) decide(change func() error) {
	h.t.Helper()
	err := h.Decide(h.t.Context(), func() error { return errors.Join(change(), h.Commit()) })
	if err != nil {
		h.t.Fatal(err)
	}
}

// upgrade starts the host with stored revocations that have no record.
func (h *host) upgrade(cfg config.Configuration, revoked ...string) {
	h.t.Helper()
	for _, name := range revoked {
		if err := h.o.Store.Revoke(name, time.Time{}, ""); err != nil {
			h.t.Fatal(err)
		}
	}
	h.restart(cfg)
}

func (h *host) revoked() []string { return slices.Sorted(maps.Keys(h.o.Access.Load().Revoked.Until)) }

// credential is what a request presents.
type credential struct {
	peer   identify.Peer
	header http.Header
	tls    *tls.ConnectionState
}

func process(user, _ string) credential {
	return credential{peer: identify.Peer{UID: uids[user], UIDKnown: true, Unix: true}}
}

func bearer(token, _ string) credential {
	return credential{header: http.Header{"Authorization": {"Bearer " + token}}}
}

func certificate(user, group string) credential {
	chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: user, Organization: []string{group}}, NotAfter: time.Now().Add(time.Hour)}}
	return credential{tls: &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}}
}

// serves fails the test if a credential is refused for any reason other than a revocation.
func (h *host) serves(c credential) bool {
	h.t.Helper()
	a := h.o.Access.Load()
	identity, err := a.Directory.Identify(h.t.Context(), &http.Request{Header: c.header, TLS: c.tls}, &c.peer, anyMethod)
	if err == nil {
		err = a.Review(&accesscontrol.Caller{Identity: identity}, time.Now())
	}
	if ended, is := errors.AsType[*flight.EndedError](err); is && ended.Reason == flight.CloseRevoked {
		return false
	}
	if err != nil {
		h.t.Fatal(err)
	}
	a.Directory.Served(&identity)
	return true
}

func single(name string, matches ...identify.Match) config.Client {
	return config.Client{Name: name, Match: matches}
}

func people(name, prefix string, matches ...identify.Match) config.Client {
	return config.Client{Name: name, Match: matches, People: &identify.People{Prefix: prefix}}
}

func clients(all ...config.Client) config.Configuration { return config.Configuration{Clients: all} }

func byUID(user string) identify.Match    { return identify.Match{UID: new(uids[user])} }
func byUser(user string) identify.Match   { return identify.Match{UnixUser: user} }
func byGroup(group string) identify.Match { return identify.Match{UnixGroup: group} }

func byCommonName(user string) identify.Match {
	return identify.Match{Certificate: &identify.CertificateMatch{CommonName: user}}
}

// withIssuers returns two issuers, and a func that returns a configuration in which they are corp and partner.
func withIssuers(t *testing.T) (corp, partner *fakeissuer.Issuer, configure func(...config.Client) config.Configuration) {
	t.Helper()
	corp, partner = fakeissuer.Start(t), fakeissuer.Start(t)
	var issuers []identify.IssuerConfig
	for name, issuer := range map[string]*fakeissuer.Issuer{"corp": corp, "partner": partner} {
		c := identify.IssuerConfig{Name: name, URL: issuer.URL, Audience: "kuberelay", CAFile: filepath.Join(t.TempDir(), "ca")}
		if err := os.WriteFile(c.CAFile, issuer.Authority(), 0o600); err != nil {
			t.Fatal(err)
		}
		issuers = append(issuers, c)
	}
	return corp, partner, func(all ...config.Client) config.Configuration {
		return config.Configuration{Clients: all, Issuers: issuers}
	}
}

// login returns an ID token of an issuer's user.
func login(issuer *fakeissuer.Issuer, user, group string) credential {
	return bearer(issuer.IDToken(map[string]any{
		"sub": user, "email": user + "@example.org", "email_verified": true, "groups": []string{group},
	}), "")
}

func byOrganization(group string) identify.Match {
	return identify.Match{Certificate: &identify.CertificateMatch{Organization: group}}
}

func byClaim(issuer, claim, value string) identify.Match {
	return identify.Match{OIDC: &identify.OIDCMatch{Issuer: issuer, Audience: "kuberelay", Claim: claim, Value: value}}
}
