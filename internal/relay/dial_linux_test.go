package relay

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// For all of 127.0.0.0/8, the kernel would choose the source 127.0.0.1.
func TestACallerDialsFromItsOwnAddress(t *testing.T) {
	testenv.NeedAddress(t, "127.0.73.2")
	ca := fakeapi.NewCA(t)
	c := configOf(t, ca, "peer")
	c.Relay.BindAddress, c.AllowedCIDRs = "127.0.73.2:0", []string{"127.0.73.0/24"}
	core, logged := observer.New(zap.WarnLevel)
	peer := start(t, c, func(r *Relay) { r.options.Log = zap.New(core) })

	c = configOf(t, ca, "bound")
	c.Relay.BindAddress = "127.0.73.1:0"
	start(t, c).open(peer)

	c = configOf(t, ca, "unbound")
	c.BindAddress = "127.0.73.3:7946"
	unbound := start(t, c)
	unbound.CloseListener()
	unbound.mu.Lock()
	unbound.listener = nil // as while its port cannot be opened
	unbound.mu.Unlock()
	unbound.open(peer)

	if _, err := start(t, configOf(t, ca, "outside")).Dial(t.Context(), peer.peer, "prod", "a:6443"); err == nil {
		t.Error("a caller on 127.0.0.1 was accepted")
	}
	if logged.FilterField(zap.String("error", "the caller is not in gossip.allowedCIDRs")).Len() != 1 {
		t.Errorf("the log does not name the field: %v", logged.All())
	}
}
