package setup

import (
	"slices"
	"testing"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestAMissingCAIsNoticedBehindAnHTTPSProxy(t *testing.T) {
	const service = "kubernetes.default.svc"
	server := fakeapi.New(t, fakeapi.Options{})
	server.SetCertificate(fakeapi.OnlyServiceName)
	for _, proxyName := range []string{"127.0.0.1", service} {
		egress := fakeapi.NewEgressProxy(t, "https", proxyName)
		for name, c := range map[string]struct {
			trusted []byte
			want    bool
		}{
			"both CAs":             {slices.Concat(server.CAPEM, egress.CAPEM), true},
			"only the proxy's CA":  {egress.CAPEM, false},
			"only the server's CA": {server.CAPEM, false},
		} {
			entry := &api.Cluster{
				Server: server.URL, TLSServerName: service, ProxyURL: egress.URL.String(), CertificateAuthorityData: c.trusted,
			}
			if got := new(renewal).verifiesServers(t.Context(), entry); got != c.want {
				t.Errorf("a proxy for %s, %s: verified is %t, want %t", proxyName, name, got, c.want)
			}
		}
	}
}
