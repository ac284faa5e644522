package forward

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/testing/fakecluster"
	"github.com/kuberelay/kuberelay/proxy/target"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestALongerTimeoutOfTheClientsCounts(t *testing.T) {
	const path = "/api/v1/pods"
	cluster := NewCluster("", nil, new(fakecluster.Owner))
	cluster.Groups = apigroups.New()
	u := upstream.New(upstream.Options{URL: &url.URL{Scheme: "http", Host: "api.test"}})
	for query, want := range map[string]time.Duration{ // 0: the usual limit
		"":                       0,
		"timeout=32s":            0,
		"timeout=soon":           0,
		"timeout=320s":           360 * time.Second,
		"timeout=2562047h":       27 * time.Hour,
		"timeout=320s&watch=yes": -1,
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path+"?"+query, nil)
		x := &exchange{Request: &Request{HTTP: r, Cluster: cluster, Listener: &Listener{},
			Target: target.Parse(r.Method, path, query)}}
		x.out.scheme = u.URL.Scheme // the header is built already
		x.out.headerValid = true
		x.Classify()
		if x.prepare(u); x.out.request.HeaderTimeout != want {
			t.Errorf("%q: the answer may take %v, want %v", query, x.out.request.HeaderTimeout, want)
		}
	}
}
