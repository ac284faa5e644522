package identify

import (
	"context"
	"fmt"
	"os/user"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func teamNames(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprint("ldap-", i)
	}
	return names
}

// withLatency returns Users whose directory takes some time for each name. Like getent, a batch looks up
// its names one after another, and has no result if it is canceled.
func withLatency(latency func(name string) time.Duration) *Users {
	users := NewUsers()
	find := func(ctx context.Context, name string) (account, error) {
		select {
		case <-time.After(latency(name)):
			return account{id: 20000, name: name}, nil
		case <-ctx.Done():
			return account{}, errLookupTimeout
		}
	}
	users.users.find = find
	users.users.findBatch = func(ctx context.Context, names []string) map[string]account {
		found := make(map[string]account)
		for _, name := range names {
			a, err := find(ctx, name)
			if err != nil {
				return nil
			}
			found[name] = a
		}
		return found
	}
	return users
}

func TestBatchesLeaveNoMoreUsersOfASlowDirectoryUnresolved(t *testing.T) {
	always := func(d time.Duration) func(string) time.Duration { return func(string) time.Duration { return d } }
	for name, c := range map[string]struct {
		users   int
		latency func(string) time.Duration
		delay   time.Duration // that batches may add
	}{
		"a fast directory":              {500, always(3 * time.Millisecond), 0},
		"a small team":                  {20, always(300 * time.Millisecond), 0},
		"a team that needs no batch":    {maxParallelLookups, always(time.Hour), 0},
		"only some batches are in time": {5000, always(13 * time.Millisecond), batchTimeout},
		"no batch is in time":           {500, always(157 * time.Millisecond), batchTimeout},
		"not all users are in time":     {500, always(700 * time.Millisecond), batchTimeout},
		"no response":                   {500, always(time.Hour), batchTimeout},
		"no response for one user": {500, func(name string) time.Duration {
			if name == "ldap-7" {
				return time.Hour
			}
			return time.Millisecond
		}, batchTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				names := teamNames(c.users)
				refresh := func(users *Users) (unresolved int, took time.Duration) {
					start := time.Now()
					users.Refresh(t.Context(), names)
					for _, name := range names {
						if _, err := users.Lookup(name); err != nil {
							unresolved++
						}
					}
					return unresolved, time.Since(start)
				}
				single := withLatency(c.latency)
				single.users.findBatch = nil
				most, singleTook := refresh(single)
				unresolved, took := refresh(withLatency(c.latency))
				if unresolved > most || took > singleTook+c.delay {
					t.Errorf("%d users are unresolved after %v, and without batches %d after %v", unresolved, took, most, singleTook)
				}
			})
		})
	}
}

// A request may be waiting for such a lookup: see Users.retry.
func TestUnresolvedNamesAreNotBatched(t *testing.T) {
	users := NewUsers()
	users.users.find = func(_ context.Context, name string) (account, error) { return account{}, user.UnknownUserError(name) }
	var batches atomic.Int32
	users.users.findBatch = func(context.Context, []string) map[string]account {
		batches.Add(1)
		return nil
	}
	for _, want := range []int32{maxParallelLookups, 0} {
		users.Refresh(t.Context(), teamNames(500))
		if got := batches.Swap(0); got != want {
			t.Errorf("%d batches, want %d", got, want)
		}
	}
}
