package daemon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/config"
)

func proxyAt(address string) *config.Configuration {
	return &config.Configuration{
		Clusters:  []config.Cluster{config.DefaultCluster("default", config.Connection{})},
		Listeners: []config.Listener{{Address: address, Mode: config.Single}},
	}
}

// A program that waits for Ready before it sends a request would wait for ever at a sleeping daemon.
func TestADaemonSleepsOnlyIfItIsAskedTo(t *testing.T) {
	for _, asked := range []bool{false, true} {
		if o := (Options{Sleep: asked}); o.sleeps(proxyAt("127.0.0.1:8001")) != asked {
			t.Errorf("with Sleep %t, it does the opposite", asked)
		}
	}
}

func TestASleepingDaemonStillLooksAfterItsSocket(t *testing.T) {
	for address, want := range map[string]time.Duration{"unix:/run/proxy.sock": time.Minute, "127.0.0.1:8001": time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			f := files{base: newBase(proxyAt(address), Options{Sleep: true})}
			defer f.life.cancel()
			f.life.rest.Rest(true)
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			began := time.Now()
			if f.pause(ctx); time.Since(began) != want {
				t.Errorf("%s: the next round came after %v, want %v", address, time.Since(began), want)
			}
		})
	}
}
