package admission

import (
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
)

func TestARequestIsServedIfItsUserWasResolvedWhileItWaited(t *testing.T) {
	generation := func(match ...identify.Match) *Access {
		d, err := identify.NewDirectory([]identify.Client{{Name: "ann", Match: match}}, identify.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return &Access{Directory: d, Clients: map[string]*Client{"ann": {}}, Listeners: map[string]identify.Accepted{"": byUID}}
	}
	var current atomic.Pointer[Access]
	current.Store(generation(identify.Match{UID: new(uint32(2001))}))
	in := incoming{
		listener: new(Listener), access: generation(),
		w: httptest.NewRecorder(), r: httptest.NewRequest("GET", "/api", nil), peer: &identify.Peer{UID: 2001, UIDKnown: true, Loopback: true},
	}
	in.listener.Shared = &SharedOptions{Access: &current}
	if _, ok := in.authenticate(byUID); !ok || in.access != current.Load() {
		t.Errorf("identified: %t; want that, with the current generation's revocations", ok)
	}
}
