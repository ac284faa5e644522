package admin

import (
	"context"
	"errors"
	"testing"
	"time"

	guarded "github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func awaitEnd(t *testing.T, s *Server) {
	t.Helper()
	select {
	case <-s.Done():
	case <-time.After(time.Minute):
		t.Fatal("the server has not ended")
	}
}

func TestAServerReportsThatItPanicked(t *testing.T) {
	s := newServer(t, nil)
	plant.At(t, "admin server")
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	awaitEnd(t, s)
	if err := s.Err(); !errors.Is(err, guarded.ErrPanicked) {
		t.Errorf("it ended with %v, want %v", err, guarded.ErrPanicked)
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestAServerEndsWithItsContextDespiteAPanic(t *testing.T) {
	s := newServer(t, nil)
	plant.At(t, "admin server end")
	ctx, cancel := context.WithCancel(t.Context())
	if err := s.Start(ctx); err != nil {
		t.Fatal(err)
	}
	cancel()
	awaitEnd(t, s)
	if err := s.Err(); err != nil {
		t.Error(err)
	}
}
