package cluster

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
)

// withKubeconfig edits the kubeconfig each time that it is read.
func withKubeconfig(edit func(*rest.Config)) func(*Options) {
	return func(o *Options) {
		load := o.Config.Connection.Load
		o.Config.Connection.Load = func() (*rest.Config, error) {
			config, err := load()
			edit(config)
			return config, err
		}
	}
}

// byNodeName makes the kubeconfig use a name that only the first server's certificate has.
var byNodeName = withKubeconfig(func(c *rest.Config) { c.Host = strings.Replace(c.Host, "127.0.0.1", "localhost", 1) })

func nodes(t *testing.T, second fakeapi.Certificate) []*fakeapi.Server {
	all := servers(t, 2)
	all[1].SetCertificate(second)
	for _, s := range all {
		s.SetEndpoints(all[0].Addr, all[1].Addr)
	}
	return all
}

func TestNodeCertificatesStayTrustedWhenTheFirstNodeIsGone(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all, directory := nodes(t, fakeapi.NodeNames), t.TempDir()
		withCache := func(o *Options) { o.Directory = directory }
		c, id := run(t, all[:1], discovers, byNodeName, withCache), all[1].Addr
		c.awaitState(id, "READY")
		if !slices.ContainsFunc(c.describeMembers(), func(m passthrough.Member) bool {
			return m.ID == id && m.NodeCertificate
		}) {
			t.Error("passthrough listeners do not know that their clients may refuse the certificate")
		}
		all[1].SetEndpoints(id)
		all[0].Down()
		if err := c.discovery.Lookup(t.Context()); err != nil || len(c.discovery.Found().Addresses) != 1 ||
			c.write(id) != nil {
			t.Fatalf("the second node cannot be used after the lookup (error %v): %v", err, c.IDs())
		}
		run(t, all[:1], discovers, byNodeName, withCache).awaitState(id, "READY")
	})
}

func TestOtherCertificatesOfDiscoveredAddressesGetNoRequest(t *testing.T) {
	for name, kind := range map[string]fakeapi.Certificate{
		"a kubelet's": fakeapi.OnlyIP, "another node's": fakeapi.OnlyServiceName, "another CA's": fakeapi.OtherCA,
		"an expired one": fakeapi.Expired,
	} {
		testnet.Run(t, name, func(t *testing.T) {
			all := nodes(t, kind)
			run(t, all[:1], discovers, byNodeName).wantRefused(all[1].Addr, "certificate")
			if got := all[1].Requests(); len(got) > 0 {
				t.Errorf("it got %v", got)
			}
		})
	}
}

func TestNodeCertificatesDoNotBypassAProxy(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := nodes(t, fakeapi.NodeNames)
		all[0].SetEndpoints(all[1].Addr)
		c := run(t, all[:1], discovers, byNodeName)
		c.await("the proxy is noticed", func() bool { return c.discovery.Lookup(t.Context()) == nil && len(c.IDs()) == 1 })
		if got := all[1].Requests(); len(got) > 0 {
			t.Errorf("the server behind the proxy got %v", got)
		}
	})
}
