package auth

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// reload reads the files again if they have changed, or if forced is true. If any of them cannot be
// read, one warning is logged, and the old state stays in use unless [KubeconfigOptions.Follow] is set.
func (k *keeper) reload(ctx context.Context, forced bool) {
	k.withFiles(ctx, func() { k.reloadLocked(ctx, forced) })
}

// withFiles runs f under the lock for reading the files, unless ctx ends first.
func (k *keeper) withFiles(ctx context.Context, f func()) {
	defer k.notify() // after the unlock
	select {
	case k.reloading <- struct{}{}:
	case <-ctx.Done():
		return
	}
	defer func() { <-k.reloading }()
	f()
}

// reloadLocked is reload for a caller that holds the lock.
func (k *keeper) reloadLocked(ctx context.Context, forced bool) {
	k.fileChecks.Add(1)
	defer k.followLogin() // even if the kubeconfig cannot be read
	main := k.files()
	current := filestate.LookQuietly(ctx, k.watched(main))
	changed := k.state != filesGood || !k.seen.Unchanged(&current)
	if !forced && !changed {
		return
	}
	l, err := k.read(main, &current)
	if err != nil {
		k.markBroken()
		k.settled.Store(nil) // the fix may be in a file that the last good load did not read
		switch {
		case k.awaiting:
			k.keepWaiting(err)
		case k.rules.follows:
			k.dropCredential(err)
		default:
			k.keepLast(err, &current)
		}
		return
	}
	k.awaiting = false
	k.withheld = false
	if changed { // the edit may be a login, but a 401 alone is no reason to run a failing plugin sooner
		k.forgetFailures()
	}
	recovered := k.trouble != ""
	if recovered {
		k.trouble = ""
		k.log.Info(k.subject + " can be read again")
	}
	if reported := k.adopt(l, current); recovered && !reported {
		k.refreshed("ok") // Otherwise the last result would remain "error".
	}
}

// forgetFailures resets the backoff of the current source.
func (k *keeper) forgetFailures() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.loaded.source.resetBackoff()
	k.takeSnapshot()
}

// watched returns the main files, and the files that they referred to at the last load.
func (k *keeper) watched(main []string) []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Concat(main, k.loaded.files)
}

const fallbackServer = "http://localhost:8080"

// read loads the credential. It fails if a kubeconfig file has vanished or is empty, unless the other files make
// up for it. clientcmd would silently use another file's user of the same name, or [fallbackServer].
func (k *keeper) read(main []string, current *filestate.State) (*loaded, error) {
	kubeconfigs := current.Of(main)
	path, emptied := k.seen.Emptied(&kubeconfigs)
	if !emptied {
		return k.load()
	}
	switch {
	case k.rules.follows: // another of the files may have the context
		if l, err := k.load(); err != nil || l.endpoint.URL.String() != fallbackServer {
			return l, err
		}
	case len(main) > 1:
		if l, err := k.load(); err == nil && k.isInUse(l) {
			return l, nil
		}
	}
	return nil, &fs.PathError{Op: "read", Path: path, Err: errors.New("the file vanished or is empty")}
}

// isInUse reports whether l has the current credential, connection and impersonation.
func (k *keeper) isInUse(l *loaded) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	old := k.loaded
	if old.connection != l.connection || !old.as.Equal(l.as) || old.source.Kind != l.source.Kind {
		return false
	}
	if l.source.TokenFile != "" { // the token may have rotated since the last good load
		return old.source.credential.Authorization.Equal(l.source.credential.Authorization)
	}
	return old.source.Identity == l.source.Identity
}

// adopt makes l the current state, and reports whether onRefresh will be called. seen is the
// state of the files before l was read.
func (k *keeper) adopt(l *loaded, seen filestate.State) (reported bool) {
	seen.Add(filestate.Look(l.files)) // adds the files that l refers to for the first time
	k.seen = seen
	defer k.settled.Store(&seen)

	k.mu.Lock()
	old := k.loaded
	k.mu.Unlock()
	switch {
	case old == nil:
		// This is the first load, so there is nothing to compare with.
	case old.source.Identity != l.source.Identity || old.source.Kind != l.source.Kind:
		k.log.Info("loaded a new credential", zap.String("source", l.source.Kind))
		if l.source.Fetch == nil {
			k.refreshed("ok")
			reported = true
		}
	case old.connection == l.connection && old.as.Equal(l.as) && k.state == filesGood:
		k.mu.Lock()
		old.files = l.files
		k.mu.Unlock()
		return reported
	}
	if old != nil && old.connection != l.connection && l.endpoint != nil {
		k.log.Info(k.subject+" changed: connection", zap.String("server", l.endpoint.URL.String()))
	}
	if old != nil && !old.as.Equal(l.as) {
		k.log.Info(k.subject + " changed: impersonation")
	}
	k.publish(func() {
		if old != nil && l.source.Fetch != nil && old.source.Identity == l.source.Identity {
			l.source = old.source // keeps the credential that was already fetched
		}
		k.loaded = l
		k.state = filesGood
	})
	return reported
}

// readToken reads a token file without the rest of the kubeconfig. It checks the file's mode if the
// rules require that.
func (k *keeper) readToken(path string) (*source.Credential, error) {
	if k.rules.trusted {
		if err := fileperm.Secret(path); err != nil {
			return nil, err
		}
	}
	return source.ReadToken(path)
}

// reloadProblem explains err without quoting a file's content, which the errors of YAML and base64
// would do.
func reloadProblem(err error) string {
	if untrusted := (*fileperm.Error)(nil); errors.As(err, &untrusted) {
		return untrusted.Error()
	}
	if doubt, ok := errors.AsType[*keptcontext.AmbiguousError](err); ok {
		return doubt.Error()
	}
	if path := (*fs.PathError)(nil); errors.As(err, &path) {
		return path.Error()
	}
	if server := (*ServerURLError)(nil); errors.As(err, &server) {
		return "the server URL cannot be parsed"
	}
	for _, known := range []error{source.ErrEmptyToken, source.ErrInvalidToken, source.ErrEmptyFile, source.ErrKeyPair} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	return "the file is not valid: check it with kubectl config view"
}
