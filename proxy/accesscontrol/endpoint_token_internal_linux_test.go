package accesscontrol

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

type ignoredDenials struct{ Observer }

func (ignoredDenials) Denied(*http.Request, Denial) {}

type twoClusters struct{ Enrolling }

func (twoClusters) Clusters() []hosts.Cluster {
	return []hosts.Cluster{{Name: "staging"}, {Name: "prod"}}
}

func TestARevokedGroupLeavesItsPeopleTheirOtherClusters(t *testing.T) {
	dir := t.TempDir()
	for program, output := range map[string]string{"getent": "ann:x:42001", "id": "42000"} {
		if err := os.WriteFile(filepath.Join(dir, program), []byte("#!/bin/sh\necho "+output), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	groups := []identify.Client{
		{Name: "qa", Match: []identify.Match{{UID: new(uint32(42001))}}, People: new(identify.People), Purposes: []string{"staging"}},
		{Name: "sre", Match: []identify.Match{{UnixGroup: "42000"}}, People: new(identify.People), Purposes: []string{"prod"}},
	}
	for _, c := range []struct {
		revoked             string
		fallThrough, served bool
	}{
		{"qa", true, true}, {"qa", false, false}, {"qa sre", true, false},
		{"qa/ann", true, false}, {"sre/ann", true, false}, {"uid:42001", true, false},
	} {
		groups[0].FallThrough = c.fallThrough
		d, err := identify.NewDirectory(groups, identify.Options{})
		if err != nil {
			t.Fatal(err)
		}
		a := &Access{Directory: d, Clients: map[string]*Client{}, Listeners: map[string]identify.Accepted{"": byUID}}
		a.Revoked.Until = map[string]time.Time{}
		for _, g := range groups {
			client := &Client{Name: g.Name, Grants: map[string]*Grant{g.Purposes[0]: {}}}
			client.People = NewPeople(client, new(Counts), limit.Config{})
			a.Clients[g.Name] = client
		}
		for name := range strings.FieldsSeq(c.revoked) {
			a.Revoked.Until[name] = time.Time{}
		}
		l := &Listener{Observer: ignoredDenials{}, Shared: &SharedOptions{
			Access: new(atomic.Pointer[Access]), Enrolling: twoClusters{},
			Peer: func(*http.Request) *identify.Peer { return &identify.Peer{UID: 42001, UIDKnown: true, Unix: true} },
			Mint: func(client string, _ uint32) (string, time.Time) { return "for " + client, time.Time{} },
		}}
		l.Shared.Access.Store(a)
		for _, r := range []struct{ method, path, body string }{
			{"POST", CredentialPath, `"token":"for qa/ann"`},
			{"GET", hosts.ClustersPath, `[{"name":"prod"}]`},
			{"GET", "/clusters/staging/api", hosts.RevokedMessage},
			{"GET", "/api", hosts.RevokedMessage},
		} {
			if !c.served {
				r.body = hosts.RevokedMessage
			}
			w := httptest.NewRecorder()
			l.Admit(w, httptest.NewRequest(r.method, r.path, nil))
			if !strings.Contains(w.Body.String(), r.body) {
				t.Errorf("%+v: %s: got %d %s, want %s", c, r.path, w.Code, w.Body, r.body)
			}
		}
	}
}
