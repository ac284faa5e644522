package identify

import (
	"context"
	"errors"
	"testing"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// Without keys nobody is let in; the next fetch gets them.
func TestPanicInAFetchOfKeysRefusesTheToken(t *testing.T) {
	f := newOIDCFixture(t)
	plant.At(t, "issuer keys")
	if why := f.refused(f.token); why == "" {
		t.Error("the token is taken")
	}
	f.clock.advance(fetchInterval)
	if why := f.refused(f.token); why != "" {
		t.Errorf("refused: %s", why)
	}
}

// A user whose lookup panicked is not known; the next lookup finds the user.
func TestPanicInALookupOfAUserIdentifiesNobody(t *testing.T) {
	plant.At(t, "lookup of users")
	u := NewUsers()
	u.Refresh(t.Context(), []string{"root"})
	if uid, err := u.Lookup("root"); !errors.Is(err, guard.ErrPanicked) {
		t.Errorf("lookup: %d, %v, want %v", uid, err, guard.ErrPanicked)
	}
	u.Refresh(t.Context(), []string{"root"})
	if uid, err := u.Lookup("root"); uid != 0 || err != nil {
		t.Errorf("the next lookup: %d, %v, want 0", uid, err)
	}
}

// Lookups that panic take no slot from the others.
func TestPanicsInLookupsLeaveRoomForOthers(t *testing.T) {
	m := newMemberships(func(_ context.Context, uid uint32, _ member) (member, error) {
		if uid < maxParallelLookups {
			panic("planted")
		}
		return member{name: "ann"}, nil
	}, lookupTimeout)
	for uid := range uint32(maxParallelLookups) {
		if got, err := m.of(t.Context(), uid); !errors.Is(err, guard.ErrPanicked) {
			t.Errorf("uid %d: %v, %v, want %v", uid, got, err, guard.ErrPanicked)
		}
	}
	if got, err := m.of(t.Context(), maxParallelLookups); got.name != "ann" || err != nil {
		t.Errorf("the next lookup: %v, %v, want ann", got, err)
	}
}
