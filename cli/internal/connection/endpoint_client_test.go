package connection

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

func TestAPanicWhileAHostIsAskedCountsAsNoAnswer(t *testing.T) {
	plant.Twice(t, "choice of a host")
	f := &EndpointClient{hosts: make([]endpointHost, 2)}
	if err := f.choose(t.Context()); !errors.Is(err, guard.ErrPanicked) {
		t.Errorf("got %v, want the panics", err)
	}
}

func TestAnAccessRequestMovesOnFromARemovedHost(t *testing.T) {
	t.Parallel()
	var served atomic.Int32
	host := func(refusal *localreply.Status) endpointHost {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != hosts.Path && refusal != nil {
				refusal.Write(w, "id")
				return
			}
			if r.URL.Path != hosts.Path {
				served.Add(1)
			}
			_, _ = io.WriteString(w, "{}")
		}))
		t.Cleanup(s.Close)
		return endpointHost{s.Client(), s.URL}
	}
	post := func(all ...endpointHost) error {
		f := &EndpointClient{path: accesscontrol.GrantsPath, hosts: all}
		return f.Do(t.Context(), http.MethodPost, struct{}{}, new(struct{}))
	}
	removed := new(localreply.HostRemoved())
	if err := post(host(removed), host(removed), host(nil)); err != nil || served.Load() != 1 {
		t.Errorf("served %d times: %v", served.Load(), err)
	}
	if err := post(host(removed), host(removed)); err == nil || !strings.Contains(err.Error(), removed.Message) {
		t.Errorf("without another host: %v", err)
	}
}
