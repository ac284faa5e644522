package enforce_test

import (
	"context"
	"errors"
	"net/http"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// open registers a request of a Unix user, and returns its context.
func (h *host) open(user string) context.Context {
	h.t.Helper()
	identity, err := h.o.Access.Load().Directory.Identify(h.t.Context(), new(http.Request), new(process(user, "").peer), anyMethod)
	if err != nil {
		h.t.Fatal(err)
	}
	ctx, end := context.WithCancelCause(h.t.Context())
	f := new(flight.Flight[*accesscontrol.Caller])
	f.Caller = &accesscontrol.Caller{Identity: identity}
	f.End = end
	h.o.Registry.Add(f)
	return ctx
}

func endedByRevocation(ctx context.Context) bool {
	ended, is := errors.AsType[*flight.EndedError](context.Cause(ctx))
	return is && ended.Reason == flight.CloseRevoked
}

func TestARevokedUnixGroupEndsTheRequestsOfMembersWithTheirOwnClient(t *testing.T) {
	outage := fakeAccounts(t)
	cfg := clients(single("ann", byUser("kr-ann")), single("ben", byUser("kr-ben")), single("dan", byUID("kr-dan")),
		single("contractors", byGroup("kr-ann")))
	for _, lookupFails := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := startHost(t, cfg)
			ann, ben, dan := h.open("kr-ann"), h.open("kr-ben"), h.open("kr-dan")
			if lookupFails {
				if err := os.WriteFile(outage, nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			h.revoke("contractors", time.Time{})
			if lookupFails {
				if ann.Err() != nil {
					t.Error("a request has ended although nobody knows its user's groups")
				}
				if err := os.Remove(outage); err != nil {
					t.Fatal(err)
				}
				time.Sleep(30 * time.Second)
				h.RenewUsers()
				synctest.Wait()
			}
			if !endedByRevocation(ann) || !endedByRevocation(dan) || ben.Err() != nil {
				t.Errorf("lookup fails: %t: the members' requests ended with %v and %v, and another with %v",
					lookupFails, context.Cause(ann), context.Cause(dan), context.Cause(ben))
			}
		})
	}
}
