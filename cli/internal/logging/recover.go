package logging

import (
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var writeGuard = guard.At("log line")

// recoveringCore recovers from a panic during logging, for example in a field's String
// method, so that only the log line is lost. This is needed because libraries log on
// goroutines of their own, where a panic would end the process.
type recoveringCore struct{ zapcore.Core }

func newLogger(core zapcore.Core) *zap.Logger { return zap.New(recoveringCore{core}) }

// With implements [zapcore.Core].
func (s recoveringCore) With(fields []zapcore.Field) zapcore.Core {
	with := zapcore.Core(s)
	writeGuard.Do(func() { with = recoveringCore{s.Core.With(fields)} })
	return with
}

// Check implements [zapcore.Core].
func (s recoveringCore) Check(e zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if s.Enabled(e.Level) {
		return checked.AddCore(e, s)
	}
	return checked
}

// Write implements [zapcore.Core].
func (s recoveringCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	err := guard.ErrPanicked
	writeGuard.Do(func() { err = s.Core.Write(e, fields) })
	return err
}
