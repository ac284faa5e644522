package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestConnectNeedsAServerThatAnswers(t *testing.T) {
	t.Parallel()
	all := servers(t, 2)
	all[0].Down()
	if err := run(t, all).Connect(t.Context()); err != nil {
		t.Errorf("one of two servers is down: %v", err)
	}
	err := run(t, all[:1]).Connect(t.Context())
	if err == nil || !strings.Contains(err.Error(), all[0].Addr+" is DOWN") {
		t.Errorf("the only server is down: %v, want its state", err)
	}

	unprobed, _ := idle(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := unprobed.Connect(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("before any probe: %v, want the end of the context", err)
	}
}

func TestConnectEndsDespiteAPanic(t *testing.T) {
	all := servers(t, 1)
	all[0].Down()
	planted := plant.At(t, "first connection")
	if err := run(t, all).Connect(t.Context()); err == nil {
		t.Error("connected to a server that is down")
	}
	planted.Await()
}
