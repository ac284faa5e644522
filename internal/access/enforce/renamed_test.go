package enforce_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestARevokedClientIsRevokedUnderItsNewName(t *testing.T) {
	client := func(name string, uids ...uint32) config.Client {
		c := config.Client{Name: name}
		for _, uid := range uids {
			c.Match = append(c.Match, identify.Match{UID: &uid})
		}
		return c
	}
	group := client("team", 1)
	group.People = &identify.People{}
	for name, c := range map[string]struct {
		next []config.Client
		want []string
	}{
		"a new name":                   {[]config.Client{client("anne", 1), client("bob", 2)}, []string{"ann", "anne"}},
		"a new name and a new match":   {[]config.Client{client("anne", 3, 1)}, []string{"ann", "anne"}},
		"somebody else in her place":   {[]config.Client{client("cid", 3)}, []string{"ann"}},
		"her match in another client":  {[]config.Client{client("bob", 1, 2)}, []string{"ann"}},
		"her match in a new group":     {[]config.Client{group}, []string{"ann"}},
		"a new name for somebody else": {[]config.Client{client("ann", 1), client("robert", 2)}, []string{"ann"}},
	} {
		e, o, _ := newEnforcer(t)
		e.Adopt(&config.Configuration{Clients: []config.Client{client("ann", 1), client("bob", 2)}}, *o.Access.Load(), nil)
		until := time.Now().Add(time.Hour).Truncate(time.Second)
		if err := o.Store.Revoke("ann", until, "stolen"); err != nil {
			t.Fatal(err)
		}
		e.Adopt(&config.Configuration{Clients: c.next}, *o.Access.Load(), nil)
		revoked := o.Access.Load().Revoked.Until
		if got := slices.Sorted(maps.Keys(revoked)); !slices.Equal(got, c.want) || !revoked[got[len(got)-1]].Equal(until) {
			t.Errorf("%s: revoked are %v, want %q until %v", name, revoked, c.want, until)
		}
	}
}

func TestAPersonWhoCallsAsAnotherClientsIsNotUnseen(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Admin.ControlSocket = r.Path("control")
		for _, name := range []string{"dev", "data"} {
			cfg.Clients = append(cfg.Clients, config.Client{
				Name: name, People: &identify.People{}, Match: []identify.Match{{Certificate: &identify.CertificateMatch{Organization: name}}},
			})
		}
	})
	r.Connect("tls", r.Certificate("ann", "data")).Try("GET /api HTTP/1.1\nHost: localhost")
	operator := admin.NewClient(r.Path("control"))
	defer operator.Close()
	for name, unseen := range map[string]bool{"dev/ann": false, "dev/ben": true} {
		if done, err := operator.Revoke(t.Context(), name, 0, ""); err != nil || done.Unseen != unseen {
			t.Errorf("%s: %+v, %v, want unseen: %t", name, done, err, unseen)
		}
	}
}
