package silence

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestDialTimeout(t *testing.T) {
	const s = time.Second
	for name, test := range map[string]struct {
		healthData       HealthData
		alternativeAfter time.Duration
		want             time.Duration
	}{
		"the kubeconfig's server gets client-go's time": {HealthData{Direct: true}, time.Hour, SlowDial},
		"but not beside another server":                 {HealthData{Direct: true}, 0, QuickDial},
		"and only until there is one":                   {HealthData{Direct: true}, 7 * s, 7 * s},
		"another address does not":                      {HealthData{}, time.Hour, QuickDial},
		"unless it is known to be slow":                 {HealthData{Setup: 3 * s}, 0, 9 * s},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				source := Source(func() HealthData {
					e := test.healthData
					e.Alternative = time.Since(began) >= test.alternativeAfter
					return e
				})
				_, err := source.Dial(t.Context(), QuickDial, func(ctx context.Context) (net.Conn, error) {
					<-ctx.Done()
					return nil, ctx.Err()
				})
				if took := time.Since(began); took != test.want || !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("%v after %v, want a timeout after %v", err, took, test.want)
				}
				if slow := source().SlowToConnect(); slow != (test.healthData.Setup > 0) {
					t.Errorf("SlowToConnect is %t", slow)
				}
			})
		})
	}
}
