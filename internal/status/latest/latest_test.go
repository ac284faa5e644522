package latest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestAgesCountFromTheStartOfRequests(t *testing.T) {
	const s = time.Second
	const ann, bob = "ann", "bob"
	synctest.Test(t, func(t *testing.T) {
		var r Requests
		want := Ages{Window, Window, Window, Window, Window}
		check := func(when string) {
			t.Helper()
			if diff := cmp.Diff(want, r.Ages("prod")); diff != "" {
				t.Errorf("%s (-want +got):\n%s", when, diff)
			}
		}
		r.Served("staging", ann, 0)
		r.Served("prod", ann, time.Hour)
		check("after a long watch")

		r.Served("prod", ann, 30*s)
		r.Served("prod", bob, 40*s)
		r.Failed("prod", ann, 9*s)
		r.Failed("prod", ann, 8*s)
		want.Served, want.OthersServed, want.Failed = 30*s, 40*s, 8*s
		check("after two failures")

		r.Failed("prod", ann, 7*s)
		r.Failed("prod", bob, 6*s)
		want = Ages{Served: 30 * s, OthersServed: 30 * s, Failed: 6 * s, OthersFailed: 7 * s, ThirdFailure: 8 * s}
		check("after another client's failure")
	})
}

func TestRecordingAllocatesNothing(t *testing.T) {
	var r Requests
	cluster, clients := string([]byte("prod")), []string{"ann", "bob"}
	if n := testing.AllocsPerRun(100, func() {
		r.Served(cluster, clients[0], 0)
		r.Served(cluster, clients[1], 0)
		r.Failed(cluster, clients[0], 0)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
