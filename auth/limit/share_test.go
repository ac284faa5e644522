package limit

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func untilRefused(l *Limiter) (admitted int) {
	for l.Ask() == nil {
		admitted++
	}
	return admitted
}

func TestStreamsOfOtherHostsCountUntilUnshare(t *testing.T) {
	limits := Config{RequestsPerSecond: 1, Burst: 2, MaxInFlight: 1, MaxWatches: 3, MaxUpgrades: 2}
	l := New(limits)
	l.Share(Elsewhere{Watches: 2, Upgrades: 2})
	if err := errors.Join(l.Ask(), l.Admit(Watch), l.Admit(Short)); err != nil {
		t.Fatal(err)
	}
	for kind, want := range map[Kind]Exceeded{Short: {"maxInFlight", 1, 1}, Watch: {"maxWatches", 3, 5}, Upgrade: {"maxUpgrades", 2, 5}} {
		err := l.Admit(kind)
		if got, ok := errors.AsType[*Exceeded](err); !ok || *got != want || strings.Contains(err.Error(), "all hosts together") == (kind == Short) {
			t.Errorf("%s: %v", want.Limit, err)
		}
	}
	want := Report{InFlight: 1, Watches: 1, Requests: 1, Refused: true, Limits: limits}
	if got := l.Report(); got != want {
		t.Errorf("first report %+v, want %+v", got, want)
	}
	if want.Requests, want.Refused = 0, false; l.Report() != want {
		t.Error("the second report repeats requests or refusals")
	}
	l.Unshare()
	if err := errors.Join(l.Admit(Watch), l.Admit(Watch), l.Admit(Upgrade)); err != nil {
		t.Error(err)
	}
}

func TestRequestsOfOtherHostsCountUpToABoundedDebt(t *testing.T) {
	for name, c := range map[string]struct {
		requests int
		after    time.Duration
		want     int
	}{
		"part of the burst":       {15, 0, 5},
		"more than the burst":     {35, 2 * time.Second, 5},
		"more than a host admits": {1 << 30, 4 * time.Second, 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := New(Config{RequestsPerSecond: 10, Burst: 20})
				l.Share(Elsewhere{Hosts: 1, Requests: c.requests})
				time.Sleep(c.after)
				if got := untilRefused(l); got != c.want {
					t.Errorf("%d admitted, want %d", got, c.want)
				}
			})
		})
	}
}
