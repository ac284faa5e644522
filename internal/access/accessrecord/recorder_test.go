package accessrecord_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/accessrecord"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// process is a recorder without a daemon. Its log is in dir/logs.
type process struct {
	*accessrecord.Recorder
	log  *audit.Log
	path string
	stop func()
}

func start(t *testing.T, dir string, tokens ...string) *process {
	p := &process{path: filepath.Join(dir, "logs", "audit.jsonl")}
	check(t, os.MkdirAll(filepath.Dir(p.path), 0o700))
	var err error
	p.log, err = audit.Open(audit.Config{File: p.path}, audit.Options{})
	check(t, err)
	p.Recorder = accessrecord.New(accessrecord.Options{
		Log: func() *audit.Log { return p.log }, Directory: dir, AuditedFile: filepath.Join(dir, "audited"),
	})
	p.adopt(tokens...)
	p.Start()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { p.Run(ctx) })
	p.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		check(t, p.log.Close())
	})
	t.Cleanup(p.stop)
	p.Sync()
	return p
}

// adopt reloads with a client for each token, as the login uid 4242.
func (p *process) adopt(tokens ...string) {
	cfg := &config.Configuration{FileHash: fmt.Sprint(tokens)}
	for _, token := range tokens {
		cfg.Clients = append(cfg.Clients, config.Client{Name: "of-" + token, Match: []identify.Match{testdaemon.TokenMatch(token)}})
	}
	who := operator.Identity{UID: new(uint32(0)), LoginUID: new(uint32(4242))}
	p.Expect(&accessrecord.Configuration{Config: cfg, Edits: []operator.Edit{{Identity: who}}}, who)
	p.Published(new(accesscontrol.Access), decision.State{}, true, operator.Identity{})
}

func (p *process) revoke(all ...decision.Revocation) {
	p.Published(new(accesscontrol.Access), decision.State{Revoked: all}, false, operator.Identity{Host: "second"})
}

func TestARevocationIsRecordedFromItsStartToItsExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, t.TempDir())
		until := time.Now().Add(1500 * time.Millisecond)
		p.Published(&accesscontrol.Access{
			Revoked:  accesscontrol.Revocations{Renamed: map[string][]string{"robert": {"bob"}}},
			Replaced: map[string]bool{"certificate:1": true},
		},
			decision.State{Revoked: []decision.Revocation{{Client: "bob", Until: until, Covers: "token:3fa9c1d2 match:canary complete"}}},
			false, operator.Identity{Host: "second"})
		time.Sleep(3 * time.Second)
		all := recordsIn(t, p.path)
		if len(all) != 3 {
			t.Fatalf("%d records", len(all))
		}
		revoked, expired := all[1], all[2]
		if !revoked.has(`"refuses":["bob","robert","token:3fa9c1d2"]`) || revoked.Annotations["kuberelay/operation-from"] != "second" {
			t.Errorf("the revocation: %q, %v", revoked.items, revoked.Annotations)
		}
		if expired.Cause != "expiry" || expired.has("bob") || !expired.has("certificate:1") || !expired.RequestReceivedTimestamp.Time.Equal(until) {
			t.Errorf("its expiry: %+v", expired)
		}
	})
}

func TestChangesWaitWhileTheLogFails(t *testing.T) {
	testenv.NeedLinux(t, "deleting an open file")
	synctest.Test(t, func(t *testing.T) {
		p := start(t, t.TempDir())
		_, _ = p.log.Keep() // so that it does not copy the first record to the next file
		check(t, os.RemoveAll(filepath.Dir(p.path)))
		if _, err := p.log.Keep(); err == nil {
			t.Fatal("the log works")
		}
		time.Sleep(time.Minute)
		changed := time.Now()
		p.adopt("new")
		for i := range 40 {
			p.revoke(decision.Revocation{Client: fmt.Sprint("client-", i)})
		}
		time.Sleep(time.Minute)
		check(t, os.Mkdir(filepath.Dir(p.path), 0o700))
		_, err := p.log.Keep()
		check(t, err)
		p.Wake()
		synctest.Wait()
		all := recordsIn(t, p.path)
		reload := all[slices.IndexFunc(all, func(r record) bool { return r.Cause == "reload" })]
		if !reload.has("of-new") || !reload.has(`"loginUID":4242`) || !reload.RequestReceivedTimestamp.Time.Equal(changed) {
			t.Errorf("the reload: %+v", reload)
		}
		decisions := slices.DeleteFunc(all, func(r record) bool { return r.Cause != "decision" })
		if last := decisions[len(decisions)-1]; !last.has("client-39") || len(decisions)+last.Skipped != 40 || last.Skipped == 0 {
			t.Errorf("%d records of decisions, and the last is %+v", len(decisions), last)
		}
	})
}

func TestEachCredentialIsAuditedOnce(t *testing.T) {
	dir := t.TempDir()
	ca := pki.NewAuthority("users")
	issue := func(client string) {
		_, err := issued.Keep(dir, client, slices.Concat(ca.Issue(client).PEM, ca.PEM))
		check(t, err)
	}
	issue("ann")
	p := start(t, dir, "old")
	p.adopt("old", "reloaded")
	issue("ben")
	p.stop()
	issue("cy")
	start(t, dir, "old", "reloaded", "restarted").stop()
	start(t, dir, "old", "reloaded", "restarted").stop()
	var clients []string
	for _, e := range eventsIn(t, p.path) {
		if e.Verb != "issue" {
			continue
		}
		clients = append(clients, e.Annotations["kuberelay/client"])
		if isToken := e.Annotations["kuberelay/common-name"] == ""; isToken && e.Annotations["kuberelay/operation-login-uid"] != "4242" {
			t.Errorf("nobody has issued %v", e.Annotations)
		}
	}
	slices.Sort(clients)
	if want := []string{"ann", "ben", "cy", "of-reloaded", "of-restarted"}; !slices.Equal(clients, want) {
		t.Errorf("got events for %q, want %q", clients, want)
	}
}

func TestTheNextStartKnowsTheLastConfiguration(t *testing.T) {
	p := start(t, t.TempDir(), "kept", "removed")
	p.adopt("kept")
	p.stop()
	if got := p.AuditedHash(); got != "[kept]" {
		t.Errorf("got %q", got)
	}
}

func TestANilRecorderDoesNothing(*testing.T) {
	var r *accessrecord.Recorder
	r.Expect(nil, operator.Identity{})
	r.Start()
	r.Wake()
	r.Sync()
}
