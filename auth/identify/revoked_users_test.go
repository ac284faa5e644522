package identify

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

func TestASlowLookupOfARevokedUserIsAwaitedOnceAndTakesEffectLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lookups, changes atomic.Int32
		users := NewUsers()
		respond := make(chan struct{})
		users.revoked.ids.find = func(_ context.Context, name string) (account, error) {
			lookups.Add(1)
			<-respond
			return account{id: 2001, name: name}, nil
		}
		clients := []Client{
			{Name: "dev", People: &People{Prefix: "corp:"}, Match: []Match{{UnixGroup: "dev"}}},
			{Name: "own", Match: []Match{{UID: new(uint32(2001))}}},
		}
		resolve := func(clients []Client) *RevokedPeople {
			r := newDirectory(t, clients, Options{Users: users}).Revoked(map[string]revocable.Record{"dev/corp:ann": ""})
			r.ResolveUsers(time.Second, func() { changes.Add(1) })
			return r
		}
		resolve(clients[:1])
		if lookups.Load() != 0 {
			t.Error("she was looked up although no client is matched by uid")
		}
		start := time.Now()
		resolve(clients)
		r := resolve(clients)
		ann := &Identity{credentials: [maxCredentials]credential{&uidEntry{uid: 2001}}}
		if waited := time.Since(start); waited != time.Second || lookups.Load() != 1 || len(r.Of(ann)) > 0 {
			t.Errorf("waited %v for %d lookups, and she is revoked as %q", waited, lookups.Load(), r.Of(ann))
		}
		close(respond)
		synctest.Wait()
		if changes.Load() != 1 || len(r.Of(ann)) != 1 {
			t.Errorf("%d changes were reported, and she is revoked as %q", changes.Load(), r.Of(ann))
		}
	})
}
