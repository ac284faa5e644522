package logging

import (
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestAPanicLosesOneLogLine(t *testing.T) {
	for _, format := range []string{Console, JSON} {
		planted := plant.At(t, "log line")
		lines := logged(t, "info", format, func(l *zap.Logger) {
			l.Info("lost")
			planted.Await()
			l.With(zap.Int("n", 1)).Info("written")
		})
		if len(lines) != 1 {
			t.Errorf("%s: %d lines, want one: %q", format, len(lines), lines)
		}
	}
}
