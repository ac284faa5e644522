package admin

import (
	"context"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// The kernel knows nothing about the callers of a simulated network.
func TestAStartSaysThatCallersAreUnknown(t *testing.T) {
	for name, c := range map[string]struct {
		inGroup  func(context.Context, uint32) bool
		warnings int
	}{
		"a host warns once":           {func(context.Context, uint32) bool { return false }, 1},
		"a proxy has nothing to hide": {nil, 0},
	} {
		testnet.Test(t, func(t *testing.T) {
			core, logs := observer.New(zap.WarnLevel)
			s := newServer(t, func(o *Options) {
				o.Log = zap.New(core)
				o.InControlGroup = c.inGroup
			})
			if err := s.Start(testnet.Context(t)); err != nil {
				t.Fatal(err)
			}
			if err := s.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
			if n := logs.FilterMessageSnippet("does not say who calls").Len(); n != c.warnings {
				t.Errorf("%s: %d warnings, want %d", name, n, c.warnings)
			}
		})
	}
}
