package accesscontrol

import (
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
)

func TestARequestIsServedIfItsUserWasResolvedWhileItWaited(t *testing.T) {
	generation := func(accepted identify.Accepted, match ...identify.Match) *Access {
		d, err := identify.NewDirectory([]identify.Client{{Name: "ann", Match: match}}, identify.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return &Access{Directory: d, Clients: map[string]*Client{"ann": {}}, Listeners: map[string]identify.Accepted{"": accepted}}
	}
	for name, c := range map[string]struct {
		accepted identify.Accepted
		served   bool
	}{
		"the listener still accepts Unix users": {byUID, true},
		"it now accepts only tokens":            {identify.NewAccepted([]identify.Method{identify.Bearer}), false},
	} {
		var current atomic.Pointer[Access]
		current.Store(generation(c.accepted, identify.Match{UID: new(uint32(2001))}))
		in := incoming{
			listener: &Listener{Observer: noObserver{}, Shared: &SharedOptions{Access: &current}}, access: generation(byUID),
			w: httptest.NewRecorder(), r: httptest.NewRequest("GET", "/api", nil), peer: &identify.Peer{UID: 2001, UIDKnown: true, Loopback: true},
		}
		_, identified := in.authenticate(byUID)
		if advanced := in.access == current.Load(); identified != c.served || advanced != c.served {
			t.Errorf("%s: identified: %t, with the current generation's revocations: %t; want %t", name, identified, advanced, c.served)
		}
	}
}
