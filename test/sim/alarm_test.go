//go:build slow

package sim

import (
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// alarm reads the relays' logs for panics that package net/http has recovered from.
type alarm struct{ *world }

// withAlarm returns a logger that also writes to the world's alarm.
func (w *world) withAlarm(log *zap.Logger) *zap.Logger {
	return log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core { return zapcore.NewTee(c, alarm{w}) }))
}

// Enabled implements [zapcore.Core].
func (alarm) Enabled(level zapcore.Level) bool { return level >= zapcore.ErrorLevel }

// With implements [zapcore.Core].
func (a alarm) With([]zapcore.Field) zapcore.Core { return a }

// Check implements [zapcore.Core].
func (a alarm) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if a.Enabled(e.Level) {
		return to.AddCore(e, a)
	}
	return to
}

// Write implements [zapcore.Core].
func (a alarm) Write(e zapcore.Entry, _ []zapcore.Field) error {
	if strings.Contains(e.Message, "panic serving") {
		a.finding("panic", "%s: %s", e.LoggerName, e.Message)
	}
	return nil
}

// Sync implements [zapcore.Core].
func (alarm) Sync() error { return nil }
