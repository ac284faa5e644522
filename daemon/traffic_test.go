//go:build slow

package daemon_test

import (
	"os"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestTheStatusShowsTrafficAndAdvertisedURLs(t *testing.T) {
	t.Parallel()
	const own, other = "https://127.0.0.1:8443", "https://bastion-2.example.org"
	key := t.TempDir() + "/key"
	if err := os.WriteFile(key, []byte(gossip.NewKey()), 0o600); err != nil {
		t.Fatal(err)
	}
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners[1].AdvertiseURL = own
		cfg.Gossip = gossip.Config{BindAddress: "127.0.0.1:0", NodeName: "first", SecretKeyFiles: []string{key}}
	})
	peer, err := gossip.New(gossip.Config{
		BindAddress: "127.0.0.1:0", NodeName: "peer", SecretKeyFiles: []string{key}, Peers: []string{r.Daemon.Status().Peers[0].Address},
	}, gossip.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Stop()
	if err := peer.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := peer.Advertise(map[string]string{"tls": other}); err != nil {
		t.Fatal(err)
	}
	testdaemon.AwaitStatus(t, r.Daemon, "both URLs are shown", func(s admin.Status) bool {
		return s.Listeners[1].AdvertiseURL == own && len(s.Peers) == 2 && s.Peers[1].Services["tls"] == other
	})
	if err := r.Get(testdaemon.Pods, testdaemon.AliceToken); err != nil {
		t.Fatal(err)
	}
	testdaemon.AwaitStatus(t, r.Daemon, "the request is in the history", func(s admin.Status) bool {
		return s.Traffic != nil && slices.Max(s.Traffic.Requests) == 1 && slices.Max(s.Traffic.Errors) == 0
	})
}
