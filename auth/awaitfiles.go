package auth

import (
	"errors"
	"fmt"
	"os/exec"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
)

// awaitFiles returns a keeper for [CredentialOptions.AwaitFiles], which has tried once to read its files.
func awaitFiles(o keeperOptions, c CredentialConfig) *keeper {
	k := emptyKeeper(o)
	k.awaiting = true
	k.loaded = notLoaded(c.Files(), nil)
	k.takeSnapshot()
	k.load = func() (*loaded, error) {
		if k.awaiting && c.Exec != nil { // a load accepts a missing plugin, which the status would then not show
			if _, err := exec.LookPath(c.Exec.Command); err != nil {
				return nil, fmt.Errorf("cannot run the plugin: %w", err)
			}
		}
		return o.load()
	}
	k.reload(k.ctx, true)
	return k
}

// notLoaded returns the state before the first successful load.
func notLoaded(files []string, why error) *loaded {
	return &loaded{files: files, source: &sourceState{Source: &source.Source{Kind: "not loaded"}, unusable: why}}
}

// keepWaiting handles a failed load if there is no earlier credential to keep.
func (k *keeper) keepWaiting(err error) {
	reason := secret.Scrub(err.Error())
	if reason == k.trouble {
		return
	}
	k.trouble = reason
	k.log.Warn("cannot read the credential; its clients get 503 until that is fixed", zap.String("reason", reason))
	k.refreshed("error")
	why := permanentError{error: unavailable.Unreadable.Wrap(errors.New(reason))}
	k.publish(func() { k.loaded = notLoaded(k.loaded.files, why) })
}
