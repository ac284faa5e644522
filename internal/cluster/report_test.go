package cluster

import (
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// gossipShows implements [Peers].
type gossipShows struct {
	ready   string // the key of the server that one sees as READY
	knowUID bool
}

func (p gossipShows) SeeReady(key string) bool { return key == p.ready }
func (p gossipShows) KnowUID(string) bool      { return p.knowUID }

var noPeer gossipShows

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
		testnet.Run(t, name, func(t *testing.T) {
			all, user := refusingCertificates(t)
			directory := t.TempDir()
			cached := func(o *Options) { o.Directory = directory }
			first := run(t, all, user, c.edit, cached)
			discovery.Cache{Directory: directory}.SaveUID(first.Origin(), "saved")

			restarted := run(t, all, user, c.edit, cached)
			restarted.await("the credential is omitted", restarted.identity.Load().CredentialFails)
			if r := restarted.Report(noPeer); r.UID != c.want || r.UIDHidden != (c.want == "") || r.UIDCached == r.UIDHidden {
				t.Errorf("proxies are told %+v, want the UID %q", r, c.want)
			}
			restarted.await("a probe passes", func() bool { return restarted.group.State(all[0].Addr) == health.Ready })
			if r := restarted.Report(gossipShows{knowUID: true}); (r.Problem == "") != (c.want != "") {
				t.Errorf("beside a peer that knows the UID, proxies are told %+v", r)
			}
		})
	}
}
