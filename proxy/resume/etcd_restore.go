package resume

import (
	"errors"

	"github.com/kuberelay/kuberelay/proxy/stream"
)

// errRestored ends a watch that is ahead of its cluster: see [stream.Watch.Restored].
var errRestored = errors.New("the cluster's resource version is lower than the watch's")

// checkRestored checks that the API server which has accepted a watch has reached the watch's resource
// version. After etcd was restored from a backup, the server is behind that version, and the watch would
// receive no events.
func (q *search) checkRestored() error {
	watch, ok := q.follower.(*stream.Watch)
	if !ok || watch.Version() == 0 {
		return nil
	}
	current, err := q.source.CurrentVersion(q.began)
	if err == nil && current > 0 && current < watch.Version() {
		watch.Restored(current)
		return errRestored
	}
	return err
}
