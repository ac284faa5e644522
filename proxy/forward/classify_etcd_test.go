package forward

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/proxy/target"
)

func classifiedRequest(line string) *Request {
	method, url, _ := strings.Cut(line, " ")
	r := &Request{HTTP: httptest.NewRequest(method, url, http.NoBody), Cluster: &Cluster{Groups: apigroups.New()}}
	r.Path, r.Target = r.HTTP.URL.Path, target.Parse(method, r.HTTP.URL.Path, r.HTTP.URL.RawQuery)
	r.Classify()
	return r
}

func TestWhichResponsesNeededEtcd(t *testing.T) {
	for line, want := range map[string]bool{
		"GET /api/v1/pods":                                 true,
		"POST /api/v1/namespaces":                          true,
		"GET /api/v1/pods?resourceVersion=0":               false,
		"GET /api/v1/pods?watch=true":                      false,
		"GET /api/v1/pods?continue=a":                      false,
		"GET /version":                                     false,
		"GET /apis/metrics.k8s.io/v1beta1/pods":            false,
		"POST /apis/authentication.k8s.io/v1/tokenreviews": false,
	} {
		for _, code := range []int{http.StatusOK, http.StatusForbidden} {
			if got := classifiedRequest(line).neededEtcd(&http.Response{StatusCode: code}); got != (want && code == http.StatusOK) {
				t.Errorf("%s with status %d: got %t", line, code, got)
			}
		}
	}
}
