package admin

import (
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

// An operator must not be able to hide later operations by changing the log
// level.
func TestNoLevelHidesAnOperation(t *testing.T) {
	core, logs := observer.New(zapcore.ErrorLevel)
	logAtAnyLevel(zap.New(core), "operator's request", []zap.Field{zap.String("operation", "revoke")})
	if all := logs.All(); len(all) != 1 || all[0].ContextMap()["operation"] != "revoke" || all[0].Message != "operator's request" {
		t.Errorf("logged %v", all)
	}
}
