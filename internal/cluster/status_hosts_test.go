package cluster

import (
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestTheStatusSaysThatUpstreamsAreHosts(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		for _, known := range [][]string{nil, {"https://127.0.0.1:2"}} {
			c := build(t, func() (*rest.Config, error) { return &rest.Config{Host: "https://127.0.0.1:1"}, nil }, func(o *Options) {
				o.Config.Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: time.Minute}
				o.Config.Connection.Hosts = func() ([]string, error) { return known, nil }
			})
			if got := c.readStatus().ViaHosts; got != (known != nil) {
				t.Errorf("before any probe, with the hosts %v: %t", known, got)
			}
			c.hosts.upstreams.Accepted("127.0.0.1:1", time.Now(), true)
			if !c.readStatus().ViaHosts {
				t.Errorf("with the hosts %v: false after the kubeconfig's server has responded as a host", known)
			}
		}
	})
}
