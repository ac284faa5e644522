package daemon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// docs/hosts.md: drain and undrain give health checks 3 s to notice. Here no proxy probes the host, as when all
// clients come through a load balancer.
func TestADrainWaitsForALoadBalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newEditedFile(t).daemon(func() {})
		for _, step := range []struct {
			name string
			on   bool
			want time.Duration
		}{
			{"a drain", true, 3 * time.Second},
			{"a drain of a drained host", true, 0},
			{"an undrain", false, 3 * time.Second},
		} {
			began := time.Now()
			if _, err := d.host.drain(t.Context(), step.on); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took != step.want {
				t.Errorf("%s took %v, want %v", step.name, took, step.want)
			}
		}

		interrupted, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		began := time.Now()
		for _, ctx := range []context.Context{interrupted, t.Context()} {
			if _, err := d.host.drain(ctx, true); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("an interrupted drain and its repetition took %v, want 3s", took)
		}
	})
}
