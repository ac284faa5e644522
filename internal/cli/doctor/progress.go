package doctor

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/text/kubeversion"
)

const (
	// cachedPath reads the version of an API server's cache of a resource that rarely changes.
	cachedPath = "/apis/apiregistration.k8s.io/v1/apiservices?resourceVersion=0&fieldSelector=metadata.name%3Dv1."
	// progressPolls is how often that version is read, and progressPause the longest time
	// between two reads: together longer than the interval that kubeadm sets.
	progressPolls = 15
	progressPause = 500 * time.Millisecond
)

// progress examines whether the bookmarks of a quiet watch advance. If they do not, the watch
// is too old for each API server that has restarted since its last event. From Kubernetes
// 1.34 on, API servers ask etcd for its progress themselves.
func (d *doctor) progress(ctx context.Context, f *findings, s *site) {
	var info json.RawMessage
	s.read(ctx, "/version", &info)
	if v := kubeversion.Parse(info); v.Major == 0 || v.AtLeast(1, 34) {
		return
	}
	const (
		check = "watch-progress"
		do    = "run etcd with --watch-progress-notify-interval=5s (before etcd 3.6: --experimental-watch-progress-notify-interval=5s), as kubeadm does"
	)
	current, pause := s.listVersion(ctx, endpoints.Path), min(progressPause, s.timeout/10)
	for range progressPolls {
		switch cached := s.listVersion(ctx, cachedPath); {
		case current == 0 || cached == 0:
			f.ok(check, "is not examined, as the kubeconfig's user may not list apiservices and endpointslices. If watches end with 410 in a rolling restart, %s", do)
			return
		case cached >= current:
			f.ok(check, "etcd reports its progress, so watches outlive a rolling restart")
			return
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
	f.warn(check, do, "etcd has not reported its progress for %v: a rolling restart of the API servers can end watches of resources that rarely change, with 410", progressPolls*pause)
}

// listVersion returns the resource version of a list; 0 if it cannot be read.
func (s *site) listVersion(ctx context.Context, path string) uint64 {
	var list struct {
		Metadata struct{ ResourceVersion string }
	}
	s.read(ctx, path, &list)
	n, _ := strconv.ParseUint(list.Metadata.ResourceVersion, 10, 64)
	return n
}

// read decodes the answer to a GET, and leaves into as it is without a 200.
func (s *site) read(ctx context.Context, path string, into any) {
	if a, err := s.ask(ctx, nil, http.MethodGet, path, nil); err == nil && a.code == http.StatusOK {
		_ = json.Unmarshal(a.body, into) // as without an answer
	}
}
