package auth

import (
	"errors"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/source"
)

// Refresh returns when everything that was written to the files before the call is in use. While
// they are unchanged, that costs one stat for each file, and takes no lock.
func (k *Kubeconfig) Refresh() {
	if seen := k.settled.Load(); seen != nil && seen.Holds() && k.loginHolds() {
		return
	}
	before := k.fileChecks.Load()
	k.withFiles(k.ctx, func() {
		if k.fileChecks.Load() == before { // otherwise another caller has checked the files since this call began
			k.reloadLocked(k.ctx, false)
		}
	})
}

// explainedError is a load error with an explanation that quotes nothing from the files.
type explainedError interface {
	error
	Explain() string
}

// dropCredential handles a failed load under [KubeconfigOptions.Follow]. The edit may have been meant to switch
// clusters or to log out, so the last credential is not used any more.
func (k *keeper) dropCredential(err error) {
	reason := "cannot use the kubeconfig: " + reloadProblem(err)
	if explained, ok := errors.AsType[explainedError](err); ok {
		reason = explained.Explain()
	}
	if reason == k.trouble {
		return
	}
	k.trouble = reason
	k.log.Warn("requests fail until the kubeconfig can be used again", zap.String("reason", reason))
	k.refreshed("error")
	k.publish(func() { k.loaded = k.loaded.withoutUser(permanentError{errors.New(reason), reason}) })
}

// withoutUser returns a copy of l that has no credential, for the given reason.
func (l *loaded) withoutUser(why error) *loaded {
	next := &loaded{
		files: l.files, endpoint: new(*l.endpoint), connection: l.connection,
		source: &sourceState{Source: &source.Source{Kind: "kubeconfig"}, unusable: why},
	}
	if l.certificate != nil && l.endpoint.TLS != nil {
		next.endpoint.TLS = l.endpoint.TLS.Clone()
		next.endpoint.TLS.GetClientCertificate = nil
		next.connection = source.Identify(l.endpoint.Origin)
	}
	return next
}
