package daemon

import (
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// lostState labels the entry in which [files] reports the error from [decision.Loss].
const lostState = "earlier state"

// ensureStateFile creates the state file if it is missing and the installation has its own CA. A later start
// can then tell a lost file from a file that was never needed. If the CA has a record of issued
// certificates, the file is marked as lost already, as happens when only the configuration directory is
// restored from a backup.
func (b *base) ensureStateFile() {
	dir := filepath.Dir(b.options.ConfigFile)
	path := b.initial.StateFile
	_, err := os.Stat(filepath.Join(dir, authority.CertFile))
	hasOwnCA := err == nil && b.options.ConfigFile != ""
	if !hasOwnCA || !decision.Missing(path) {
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
