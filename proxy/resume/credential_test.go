package resume_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

var errLoggedOut = errors.New("the login has ended")

// loggedOut are credentials that are unavailable between two times.
type loggedOut struct {
	testdaemon.Anonymous
	from, until time.Time
}

func (l loggedOut) Lease(ctx context.Context) (*auth.Lease, error) {
	if now := time.Now(); now.After(l.from) && now.Before(l.until) {
		return nil, errLoggedOut
	}
	return l.Anonymous.Lease(ctx)
}

func TestAWatchWithoutACredentialEndsWithTheReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted(t, endsAfter(5*time.Second, lastChunk))
		s.Credentials = loggedOut{from: time.Now(), until: time.Now().Add(time.Hour)}
		body, _ := s.watch(t)
		for _, want := range []string{`"ERROR"`, `"code":503`, errLoggedOut.Error()} {
			if !strings.Contains(body, want) {
				t.Errorf("the watch ends with %q, want %s in it", body, want)
			}
		}
	})
}

func TestAWatchWaitsForItsCredential(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScripted(t, endsAfter(5*time.Second, lastChunk))
		s.Credentials = loggedOut{from: time.Now(), until: time.Now().Add(25 * time.Second)}
		if body, asked := s.watch(t); body != "" || asked != "aa" {
			t.Errorf("the watch got %q from the servers %q, want it resumed at the only ready one", body, asked)
		}
	})
}
