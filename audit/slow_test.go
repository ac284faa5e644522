package audit

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// slowDisk is slow in each write.
type slowDisk struct{ takes time.Duration }

func (d slowDisk) Write(b []byte) (int, error) {
	time.Sleep(d.takes)
	return len(b), nil
}

func (slowDisk) Close() error { return nil }

// A busy disk, with a minute of writes in its queue, is not a reason to restart
// kuberelay. One that does not answer at all is.
func TestOnlyADiskThatHangsIsAStall(t *testing.T) {
	for takes, want := range map[time.Duration]bool{5 * time.Second: false, 25 * time.Second: false, 40 * time.Second: true} {
		t.Run(takes.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var m stall.Monitor
				ctx, cancel := context.WithCancel(t.Context())
				ended := make(chan struct{}, 2)
				go func() { m.Run(ctx); ended <- struct{}{} }()
				l := openOn(t, slowDisk{takes}, Options{Pulse: m.Of("audit log")})
				go func() {
					for range 12 {
						if err := write(l, "1"); err != nil {
							t.Error(err)
						}
					}
					ended <- struct{}{}
				}()
				stalled := false
				for began := time.Now(); time.Since(began) < 12*takes; time.Sleep(time.Second) {
					stalled = stalled || m.Err() != nil
				}
				if stalled != want {
					t.Errorf("stalled: %v, want %v", stalled, want)
				}
				<-ended
				cancel()
				<-ended
				if err := l.Close(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
