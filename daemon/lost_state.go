package daemon

import (
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// lostState labels the entry in which [files] reports the error from [decision.Loss].
const lostState = "earlier state"

// ensureStateFile creates the state file if it is missing and the installation has its own CA. A later start
// can then tell a lost file from a file that was never needed. If the CA has a record of issued
// certificates, the file is marked as lost already, as happens when only the configuration directory is
// restored from a backup. A host with only a copy of that record also has no file when it joins, so it is marked
// only if some certificate was replaced.
func (b *base) ensureStateFile() {
	dir := filepath.Dir(b.options.ConfigFile)
	path := b.initial.StateFile
	_, err := os.Stat(filepath.Join(dir, authority.CertFile))
	hasOwnCA := err == nil && b.options.ConfigFile != ""
	if !hasOwnCA || !decision.Missing(path) {
		return
	}
	if err := decision.Create(path, authority.HasRecord(dir) || len(b.replacedOnRecord()) > 0); err != nil {
		b.log.Error("the state file is missing, with any revocations, and cannot be created", zap.Error(err))
	}
}

func (b *base) replacedOnRecord() map[string]bool {
	all, _ := issued.Read(filepath.Dir(b.options.ConfigFile)) // kuberelay doctor reports a record that cannot be read
	return issued.Replaced(all, time.Now())
}

// replacedCertificates returns the certificates to refuse at a start, because their revocations may be lost.
func (d *decisions) replacedCertificates() map[string]bool {
	if !d.store.HasFile() || decision.Loss(d.initial.StateFile) == nil || d.store.Snapshot().Recovered {
		return nil
	}
	return d.replacedOnRecord()
}

// followLoss serves the replaced certificates once this host has a peer's revocations, or the loss of its state file
// is no longer marked. A host with only a copy of the record then removes the mark itself.
func (d *decisions) followLoss() {
	path := d.initial.StateFile
	if d.store.HasFile() && decision.Loss(path) != nil {
		if !d.store.Snapshot().Recovered {
			if !d.enforcer.Peers.Informed() {
				return
			}
			d.enforcer.Exchange()
			d.store.MarkRecovered()
		}
		if authority.RecordIsElsewhere(filepath.Dir(d.options.ConfigFile)) && d.store.Flush() == nil {
			_ = decision.ForgetLoss(path) // the status asks the operator to delete it
		}
	}
	if d.enforcer.RefusesReplaced() {
		d.enforcer.ServeReplaced()
		d.enforcer.Peers.Describe()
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
