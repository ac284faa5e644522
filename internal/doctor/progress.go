package doctor

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
)

const (
	// cachedPath lists a rarely changing resource from the watch cache, to get the cache's resourceVersion.
	cachedPath = "/apis/apiregistration.k8s.io/v1/apiservices?resourceVersion=0&fieldSelector=metadata.name%3Dv1."
	// progressPolls is how many times that version is read, at most progressPause apart. Together they exceed
	// the progress notification interval that kubeadm sets for etcd.
	progressPolls = 15
	progressPause = 500 * time.Millisecond
)

// progress checks that the bookmarks of an idle watch advance. If they do not, an API server that has
// restarted since the watch's last event rejects its resourceVersion as too old. From Kubernetes 1.34 on,
// API servers ask etcd for its progress themselves.
func (d *doctor) progress(ctx context.Context, f *findings, s *clusterState) {
	var info json.RawMessage
	s.read(ctx, "/version", &info)
	if v := health.ParseVersion(info); v.Major == 0 || v.AtLeast(1, 34) {
		return
	}
	const (
		check = "watch-progress"
		do    = "run etcd with --watch-progress-notify-interval=5s (before etcd 3.6: --experimental-watch-progress-notify-interval=5s), as kubeadm does"
	)
	current := s.listVersion(ctx, endpoints.Path)
	pause := min(progressPause, s.timeout/10)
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
	f.warn(check, do,
		"etcd has not reported its progress for %v: a rolling restart of the API servers can end watches of resources that rarely change, with 410",
		progressPolls*pause)
}

// listVersion returns the resource version of a list; 0 if it cannot be read.
func (s *clusterState) listVersion(ctx context.Context, path string) uint64 {
	var list struct {
		Metadata struct{ ResourceVersion string }
	}
	s.read(ctx, path, &list)
	n, _ := strconv.ParseUint(list.Metadata.ResourceVersion, 10, 64)
	return n
}

// read decodes the response to a GET. It leaves into unchanged unless the status is 200.
func (s *clusterState) read(ctx context.Context, path string, into any) {
	if a, err := s.request(ctx, nil, http.MethodGet, path, nil); err == nil && a.code == http.StatusOK {
		_ = json.Unmarshal(a.body, into) // invalid JSON counts as no response
	}
}
