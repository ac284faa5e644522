package relay

import (
	"bytes"
	"errors"
	"slices"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

func lookAt(files gossip.RelayConfig) filestate.State {
	return filestate.Look([]string{files.CertFile, files.KeyFile, files.CAFile})
}

// RefreshCertificates reads the relay's files again if they have changed. If they cannot be used,
// the previous ones stay in use. It must not run at the same time as itself or as the function
// that [Relay.Prepare] returns. r may be nil.
func (r *Relay) RefreshCertificates() {
	if r == nil {
		return
	}
	old := r.settings.Load()
	files := old.config.Relay
	if look := lookAt(files); old.failure == nil && old.seen.Unchanged(&look) {
		return
	}
	next, err := Load(old.config)
	refused := errors.Join(fileperm.ReadableSecret(files.KeyFile),
		fileperm.ReadablePublic(files.CertFile), fileperm.ReadablePublic(files.CAFile))
	if refused != nil {
		err = refused
	}
	switch {
	case err != nil:
		if old.failure == nil || old.failure.Error() != err.Error() {
			r.options.Log.Error("cannot use the relay's new certificate files; keeping the previous ones", zap.Error(err))
		}
		kept := *old
		kept.failure = err
		r.settings.Store(&kept)
	case old.failure == nil && next.roots.Equal(old.roots) &&
		slices.EqualFunc(next.own.Certificate, old.own.Certificate, bytes.Equal):
		r.settings.Store(next) // the same content, with the files' new times
	default:
		r.apply(next)
		r.options.Log.Info("reloaded the relay's certificate", zap.Time("expires", next.expires.Expires))
	}
}

// apply activates settings, and closes the connections of callers that they do not accept.
func (r *Relay) apply(s *Settings) {
	r.settings.Store(s)
	for _, c := range r.accepted() {
		r.verifyAgain(c)
	}
}

// Files returns a status entry for the relay's certificate file. Its Keep restores nothing, and only reports
// the error of the last reload. r may be nil.
func (r *Relay) Files() []filestate.Kept {
	if r == nil {
		return nil
	}
	s := r.settings.Load()
	return []filestate.Kept{{What: "relay certificate", Path: s.config.Relay.CertFile, Keep: func() (bool, error) {
		if s.failure != nil {
			return false, filestate.Logged{Err: s.failure}
		}
		return false, nil
	}}}
}

// Expiries returns the dates of the relay's certificate and of its CA, which are zero if r is nil.
func (r *Relay) Expiries() (own, ca expiry.Dates) {
	if r == nil {
		return own, ca
	}
	s := r.settings.Load()
	return s.expires, s.caExpires
}
