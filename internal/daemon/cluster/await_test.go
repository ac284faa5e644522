package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestAwaitServerNeedsOneThatAnswers(t *testing.T) {
	t.Parallel()
	all := servers(t, 2)
	all[0].Down()
	if err := AwaitServer(t.Context(), run(t, all).Cluster); err != nil {
		t.Errorf("one of two servers is down: %v", err)
	}
	err := AwaitServer(t.Context(), run(t, all[:1]).Cluster)
	if err == nil || !strings.Contains(err.Error(), all[0].Addr+" is DOWN") {
		t.Errorf("the only server is down: %v, want its state", err)
	}

	unprobed, _ := idle(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := AwaitServer(ctx, unprobed.Cluster); !errors.Is(err, context.Canceled) {
		t.Errorf("before any probe: %v, want the end of the context", err)
	}
}
