package join

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestSlowTargetOfAnSRVRecordDoesNotDelayTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		records := []*net.SRV{{Target: "slow.example.org.", Port: 1}, {Target: "10.0.0.1.", Port: 2}, {Target: "10.0.0.2.", Port: 3}}
		got, err := lookupTargets(ctx, sluggish{}, records)
		if fmt.Sprint(got) != "[10.0.0.1:2 10.0.0.2:3]" || err == nil || !strings.Contains(err.Error(), "slow.example.org") {
			t.Errorf("%v, %v", got, err)
		}
	})
}

func TestPanicInALookupLosesOneTarget(t *testing.T) {
	one := []netip.Addr{netip.MustParseAddr("10.0.0.1")}
	r := &names{hosts: map[string][]netip.Addr{"a": one, "b": one}}
	plant.At(t, "gossip target lookup")
	found, err := lookupTargets(t.Context(), r, []*net.SRV{{Target: "a.", Port: 1}, {Target: "b.", Port: 1}})
	if len(found) != 1 || !errors.Is(err, guard.ErrPanicked) {
		t.Errorf("found %v, %v, want one of two, and %v", found, err, guard.ErrPanicked)
	}
}

func FuzzParseSeed(f *testing.F) {
	for _, text := range []string{"10.0.0.1:7946", "bastion", "[fd00::1]:1", "_g._tcp.example.org", "exec:list --all", ":1", "exec:"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := ParseSeed(text)
		if err != nil {
			return
		}
		set := 0
		for _, is := range []bool{s.address.IsValid(), s.host != "", s.srv != "", len(s.command) > 0} {
			if is {
				set++
			}
		}
		if set != 1 {
			t.Fatalf("%q is %d kinds of peer: %+v", text, set, s)
		}
	})
}
