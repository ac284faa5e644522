package daemon

import (
	"slices"
	"sync"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// keptContexts saves the contexts of the kubeconfigs that the configuration in force names without one.
type keptContexts struct {
	*base

	mu       sync.Mutex // guards what follows, and orders the writes
	saver    keptcontext.Saver
	reported []keptcontext.Difference
}

// start saves the contexts before any request depends on them, and reports a damaged file before that replaces it.
func (k *keptContexts) start() {
	if err := k.initial.KeptContexts.Damage(); err != nil {
		k.log.Warn("the kept contexts are lost; using only kubeconfigs that have one cluster and one user", zap.Error(err))
		k.event(admin.EventFile, err.Error())
	}
	k.saveNow()
}

// saveNow saves without waiting for the next check of the files, which reports a failure.
func (k *keptContexts) saveNow() { _, _ = k.keep() }

// files lists the file of the contexts, if there is one. Otherwise it only logs what has changed.
func (k *keptContexts) files() []filestate.Kept {
	path := k.current.Load().config.KeptContexts.File()
	if path == "" {
		k.saveNow()
		return nil
	}
	return []filestate.Kept{{What: "file of kept contexts", Path: path, Keep: k.keep}}
}

// keep saves the contexts, and logs each current context that is not followed.
func (k *keptContexts) keep() (restored bool, err error) {
	k.mu.Lock()
	set := k.current.Load().config.KeptContexts
	restored, err = k.saver.Save(set)
	differences := set.Differences()
	reported := k.reported
	k.reported = differences
	k.mu.Unlock()

	for _, d := range differences {
		if !slices.Contains(reported, d) {
			k.log.Warn("a kubeconfig's current context has changed; staying with the context in use. To switch, set kubeconfig.context",
				zap.String("kubeconfig", d.Kubeconfig), zap.String("context", d.Context), zap.String("current-context", d.Current))
		}
	}
	return restored, err
}

// keptContextStatus returns the value of [admin.ConfigStatus.KeptContexts].
func keptContextStatus(set *keptcontext.Set) (all []admin.KeptContext) {
	for _, d := range set.Differences() {
		all = append(all, admin.KeptContext(d))
	}
	return all
}
