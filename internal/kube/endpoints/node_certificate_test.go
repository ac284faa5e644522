package endpoints

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"net/url"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestWhichCertificatesADiscoveredNodeMayPresent(t *testing.T) {
	const first, node = "192.0.2.1", "192.0.2.2"
	ca := pki.NewAuthority("cluster")
	for name, test := range map[string]struct {
		certificate       *pki.Pair
		accepted, perNode bool
	}{
		"the kubeconfig's name":       {ca.Issue("a", pki.Server(first)), true, false},
		"its IP and the service name": {ca.Issue("a", pki.Server(node, serviceName)), true, true},
		"only its IP":                 {ca.Issue("a", pki.Server(node)), false, false},
		"only the service name":       {ca.Issue("a", pki.Server(serviceName)), false, false},
		"a client's":                  {ca.Issue("a", pki.Hosts(node, serviceName), pki.Client()), false, false},
		"another CA":                  {pki.NewAuthority("cluster").Issue("a", pki.Server(node, serviceName)), false, false},
	} {
		config, perNode := &tls.Config{RootCAs: ca.Pool(), ServerName: first}, false
		AcceptNodeCertificate(config, node+":6443", func(is bool) { perNode = is })
		err := config.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{test.certificate.Certificate, ca.Certificate}})
		if (err == nil) != test.accepted || perNode != test.perNode || config.ServerName != first {
			t.Errorf("%s: error %v, per node: %t, SNI name %q", name, err, perNode, config.ServerName)
		}
	}
	public := &tls.Config{ServerName: first}
	if AcceptNodeCertificate(public, node+":6443", nil); public.InsecureSkipVerify {
		t.Error("the system's CAs may certify a node")
	}
}

func TestAServerIsListedByItsAddressAndPort(t *testing.T) {
	lookup := func(context.Context, string, string) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr("192.0.2.1")}, nil
	}
	for host, want := range map[string]bool{"192.0.2.1": true, "node.test:443": true, "192.0.2.1:8443": false, "192.0.2.9": false} {
		if got := (Server{URL: &url.URL{Host: host}, Lookup: lookup}).IsListed(t.Context(), []string{"192.0.2.1:443"}); got != want {
			t.Errorf("%s: %t", host, got)
		}
	}
}
