package daemon

import (
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// lostState is the kind of file, among those that [files] checks, whose error is [decision.Loss].
const lostState = "earlier state"

// expectState creates a missing state file on a host of a service with its own authority, so that a
// later start can tell a lost file from one that was never needed. With certificates on record, the
// file has been lost already, as by a restore of only the configuration's directory.
func (b *base) expectState() {
	dir, path := filepath.Dir(b.options.ConfigFile), b.initial.StateFile
	if _, err := os.Stat(filepath.Join(dir, authority.CertFile)); err != nil || b.options.ConfigFile == "" || !decision.Missing(path) {
		return
	}
	if err := decision.Create(path, authority.HasRecord(dir)); err != nil {
		b.log.Error("the state file is missing, with any revocations, and cannot be created", zap.Error(err))
	}
}

// stateLoss returns why revocations may be lost; "" if they are not. It never blocks.
func (f *files) stateLoss() string {
	for _, s := range f.all() {
		if s.What == lostState {
			return s.Error
		}
	}
	return ""
}
