package daemon

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"path/filepath"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/access/accessrecord"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var accessRecordGuard = guard.At("record of access")

// newRecorder returns nil without a configuration file: the access of kuberelay run is its command line.
func (cs *clients) newRecorder() *accessrecord.Recorder {
	if cs.options.ConfigFile == "" {
		return nil
	}
	o := accessrecord.Options{
		Log:       func() *audit.Log { return cs.access.Load().Audit },
		Directory: filepath.Dir(cs.options.ConfigFile),
	}
	if cs.initial.StateFile != "" {
		o.AuditedFile = cs.initial.StateFile + ".audited"
	}
	return accessrecord.New(o)
}

// startRecord writes the first record of access, before any request is served.
func (r *reloader) startRecord() {
	recorder := r.clients.recorder
	if recorder == nil {
		return
	}
	r.recordTrust(operator.Identity{})
	recorder.Start()
	r.life.loop(accessRecordGuard, recorder.Run)
	recorder.Sync()
}

// expectRecord announces a generation that is about to be adopted. It returns who is responsible: see
// [operator.Author].
func (r *reloader) expectRecord(g *generation, caller operator.Identity) (by operator.Identity) {
	if r.clients.recorder == nil {
		return caller
	}
	var before string
	if old := r.current.Load(); old != nil {
		before = old.config.FileHash
	} else {
		before = r.clients.recorder.AuditedHash()
	}
	c := &accessrecord.Configuration{
		Config: g.config, Servers: make(map[string]string), Edits: operator.Edits(r.options.ConfigFile, before, g.config.FileHash),
	}
	for name, cluster := range g.byName {
		if server, err := url.Parse(cluster.ServerURL()); err == nil {
			c.Servers[name] = (&url.URL{Scheme: server.Scheme, Host: server.Host, Path: server.Path}).String() // without a password
		}
	}
	by = operator.Author(c.Edits, caller)
	r.clients.recorder.Expect(c, by)
	return by
}

// recordTrust records the listeners' client CAs and CRLs, if they have changed.
func (r *reloader) recordTrust(by operator.Identity) {
	var t accessrecord.Trust
	for _, l := range r.current.Load().listeners {
		name := l.Config().Name
		authorities, lists := l.ClientTrust()
		for _, ca := range authorities {
			t.CAs = append(t.CAs, accessrecord.ClientCA{
				Listener: name, Subject: ca.Subject.String(), SHA256: fmt.Sprintf("%x", sha256.Sum256(ca.Raw)), Expires: ca.NotAfter,
			})
		}
		for _, list := range lists {
			t.CRLs = append(t.CRLs, accessrecord.CRL{
				Listener: name, Issuer: list.Issuer, Issued: list.Issued, Expires: list.Expires, Revoked: list.Revoked(),
			})
		}
	}
	r.clients.recorder.Trusts(t, by)
}
