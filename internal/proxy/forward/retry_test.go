package forward

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// TestALongWaitEndsAtAnotherUpstream has a read wait for longer than retries are
// allowed, at an upstream that turns out to hang.
func TestALongWaitEndsAtAnotherUpstream(t *testing.T) {
	x := &exchange{Request: &Request{HTTP: httptest.NewRequest(http.MethodGet, "/api/v1/pods", nil)}}
	x.tries.Request = x.Request
	x.tries.since = time.Now().Add(-time.Minute)
	for name, test := range map[string]struct {
		verdict verdict
		want    bool
	}{
		"the last try is still to come":   {verdictRefused, true},
		"another one answers meanwhile":   {verdictAbandoned, true},
		"nothing was sent":                {verdictUnsentCut, true},
		"the connection was closed first": {verdictStale, false},
	} {
		if got := x.tries.mayResend(&x.at, test.verdict); got != test.want {
			t.Errorf("%s: sent again %t, want %t", name, got, test.want)
		}
	}
	x.tries.holdUntil = time.Now()
	if x.tries.mayResend(&x.at, verdictRefused) {
		t.Error("sent again after its last try was refused")
	}
}

func TestASlowClusterDoesNotKeepARequestMoving(t *testing.T) {
	x := &exchange{Request: &Request{HTTP: httptest.NewRequest(http.MethodGet, "/api/v1/pods", nil)}}
	x.tries.Request = x.Request
	for moves, want := range []bool{true, true, false, false} {
		if x.tries.repeats = moves; x.tries.mayMove() != want {
			t.Errorf("after %d moves: may move %t, want %t", moves, x.tries.mayMove(), want)
		}
	}
}
