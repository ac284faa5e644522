package decision

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
)

func TestALiftEndsGrantsOnlyIfItsRevocationWasMissed(t *testing.T) {
	granted := approved("dev/ann")
	granted.Counter = 1
	expired := gossip.Decision{
		Kind: gossip.Revoke, Target: gossip.ClientID("dev"), Name: "dev",
		On: true, Until: time.Now().Add(-time.Hour).UTC(), Counter: 10,
	}
	for name, c := range map[string]struct {
		counter uint64
		want    string
	}{
		"the lift is of the known revocation, which has expired": {11, "dev/ann"},
		"the lift is of a later revocation":                      {12, ""},
	} {
		s := openStore(t, "")
		s.Settle([]gossip.Decision{granted, expired}, nil, &Known{})
		lifted := gossip.Decision{Kind: gossip.Revoke, Target: expired.Target, Counter: c.counter}
		s.Settle([]gossip.Decision{granted, lifted}, nil, &Known{})
		if got := list(s); got != c.want {
			t.Errorf("%s: the grants are %q, want %q", name, got, c.want)
		}
	}
}

func TestALiftThatWaitedForAPeerEndsNoLaterGrant(t *testing.T) {
	granted := approved("dev/ann")
	granted.Counter = 1
	revoked := gossip.Decision{Kind: gossip.Revoke, Target: gossip.ClientID("dev"), Name: "dev", On: true, By: "a", Counter: 10}
	for name, c := range map[string]struct {
		counter uint64
		want    string
	}{
		"the lift has been sent":               {11, "dev/ann"},
		"a peer has lifted a later revocation": {12, ""},
	} {
		s := openStore(t, "")
		s.Settle([]gossip.Decision{revoked}, nil, &Known{})
		if err := s.Unrevoke("dev"); err != nil {
			t.Fatal(err)
		}
		s.Request(granted)
		lifted := gossip.Decision{Kind: gossip.Revoke, Target: revoked.Target, By: "a", Counter: c.counter}
		s.Settle([]gossip.Decision{granted, lifted}, nil, &Known{})
		if got := list(s); got != c.want {
			t.Errorf("%s: the grants are %q, want %q", name, got, c.want)
		}
	}
}
