package cluster

import (
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/daemon/cluster/discovery"
)

// noPeer is the argument of [Cluster.Report] for a host without gossip.
func noPeer(string) bool { return false }

func TestWhichUIDAHostReportsWithARefusedCredential(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*Options)
		want string
	}{
		"the saved one":                      {func(*Options) {}, "saved"},
		"none if another cluster has the CA": {func(o *Options) { o.Hooks.SharesCA = func() bool { return true } }, ""},
		"none if no CA is checked": {withUser(func(k *rest.Config) {
			k.CAData = nil
			k.Insecure = true
		}), ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all, user := refusingCertificates(t)
			directory := t.TempDir()
			cached := func(o *Options) { o.Directory = directory }
			first := run(t, all, user, c.edit, cached)
			discovery.Cache{Directory: directory}.SaveUID(first.Origin(), "saved")

			restarted := run(t, all, user, c.edit, cached)
			restarted.await("the credential is omitted", restarted.identity.Load().CredentialFails)
			if r := restarted.Report(noPeer); r.UID != c.want || r.UIDHidden != (c.want == "") {
				t.Errorf("proxies are told %+v, want the UID %q", r, c.want)
			}
			if uid, hidden := restarted.UID(); uid != "" || hidden {
				t.Errorf("peers are told the UID %q, hidden: %t", uid, hidden)
			}
		})
	}
}
