package daemon

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// lostState labels the entry in which [files] reports the error from [decision.Loss].
const lostState = "earlier state"

// openStore opens the state file, and notices if it has been lost.
func (b *base) openStore() (*decision.Store, error) {
	marks := b.revocationMarks()
	b.ensureStateFile(marks)
	store, err := decision.Open(b.initial.StateFile, b.log, b.pulse.Of(stuckState))
	if err != nil {
		return nil, err
	}
	store.LeaveMarks(marks)
	return store, nil
}

// revocationMarks returns a mark beside the state file, and one beside the audit log, which outlasts the loss of the
// whole state directory. That one is hidden, so that no pattern for rotated logs matches it. Audit logs also outlast
// an installation, which the marks therefore name by its CA.
func (b *base) revocationMarks() decision.Marks {
	const suffix = ".revoked"
	if b.initial.StateFile == "" {
		return decision.Marks{}
	}
	paths := []string{b.initial.StateFile + suffix}
	log := b.initial.Audit.File
	if info, err := os.Lstat(log); filepath.IsAbs(log) && (err != nil || info.Mode().IsRegular()) {
		paths = append(paths, filepath.Join(filepath.Dir(log), "."+filepath.Base(log)+suffix))
	}
	return decision.Marks{Paths: paths, Installation: fmt.Sprintf("%x", sha256.Sum256(b.ownCA()))}
}

// ownCA returns the certificate of the installation's CA; nil if it has none.
func (b *base) ownCA() []byte {
	if b.options.ConfigFile == "" {
		return nil
	}
	return filestate.Content(filepath.Join(filepath.Dir(b.options.ConfigFile), authority.CertFile))
}

// ensureStateFile creates a missing state file, and marks it as lost if it has held revocations.
//
// If only the configuration directory is restored from a backup, the marks are gone too. So an installation with its
// own CA gets the file at its first start, and a missing one counts as lost if the CA has a record of issued
// certificates. A host with only a copy of that record also has no file when it joins, so there it counts as lost only
// if some certificate was replaced.
func (b *base) ensureStateFile(marks decision.Marks) {
	path := b.initial.StateFile
	if !decision.Missing(path) {
		return
	}
	lost := marks.Exist()
	if !lost && b.ownCA() == nil {
		return
	}
	if err := decision.Create(path, lost || b.hasIssued() || len(b.replacedOnRecord()) > 0); err != nil {
		b.log.Error("the state file is missing, with any revocations, and cannot be created", zap.Error(err))
	}
}

// hasIssued reports whether this host has the original record of issued certificates.
func (b *base) hasIssued() bool { return authority.HasRecord(filepath.Dir(b.options.ConfigFile)) }

func (b *base) replacedOnRecord() map[string]bool {
	all, _ := issued.Read(filepath.Dir(b.options.ConfigFile)) // kuberelay doctor reports a record that cannot be read
	return issued.Replaced(all, time.Now())
}

// noteLoss notes at a start whether revocations may be lost. If so, it returns the certificates to refuse.
func (d *decisions) noteLoss() map[string]bool {
	if !d.store.HasFile() || decision.Loss(d.initial.StateFile) == nil || d.store.Snapshot().Recovered {
		return nil
	}
	d.mayLackRevocations.Store(true)
	return d.replacedOnRecord()
}

// followLoss serves the replaced certificates once this host has a peer's revocations, or the loss of its state file
// is no longer marked. Unless it has issued certificates, the host then removes the mark itself.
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
		if !d.hasIssued() && d.store.Flush() == nil {
			_ = decision.ForgetLoss(path) // the status asks the operator to delete it
		}
	}
	if d.mayLackRevocations.Swap(false) {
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
