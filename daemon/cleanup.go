package daemon

import (
	"slices"

	"go.uber.org/zap"
)

// cleanups close, in reverse order, what was made before a step that failed. Each step adds a func
// for what it has opened. If all steps succeed, the list is dropped.
type cleanups []cleanup

type cleanup struct {
	of   string
	undo func()
}

func (c *cleanups) add(of string, undo func()) { *c = append(*c, cleanup{of, undo}) }

func (c *cleanups) run(log *zap.Logger) {
	for _, last := range slices.Backward(*c) {
		log.Debug("undoing what was prepared", zap.String("what", last.of))
		last.undo()
	}
	*c = nil
}
