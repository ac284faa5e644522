package decision

import (
	"path/filepath"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/run/stall"
)

func TestTheDrainOfThisHostOutlivesARestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	for i, step := range []struct{ on, changed bool }{{false, false}, {true, true}, {true, false}, {false, true}} {
		s, err := Open(path, zap.NewNop(), stall.Subject{})
		if err != nil {
			t.Fatal(err)
		}
		s.Log()
		changed, err := s.DrainHost(step.on)
		saved, _ := ReadState(path)
		if err != nil || changed != step.changed || saved.HostDrained.IsZero() == step.on {
			t.Errorf("step %d: changed %t, %v, saved %v", i, changed, err, saved.HostDrained)
		}
	}
}
