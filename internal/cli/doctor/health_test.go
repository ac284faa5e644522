package doctor

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestAGatewaysRateLimitIsNoFailure(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle("GET /readyz", fakeapi.Text(http.StatusTooManyRequests, "slow down"))
	if f := first(t, examine(t, served(s, nil)), "readyz"); f.Verdict != Warning || strings.Contains(f.Do, "etcd") {
		t.Errorf("%+v", f)
	}
}

func TestOnlyAServerOfTheSameClusterIsRedundancy(t *testing.T) {
	for uid, want := range map[string]bool{"fakeapi": true, "another": false} {
		own := fakeapi.New(t, fakeapi.Options{})
		other, cluster := fakeapi.New(t, fakeapi.Options{CA: own.CA, UID: uid}), served(own, nil)
		cluster.Servers = []string{other.URL}
		found := examine(t, cluster)
		if (first(t, found, "failover").Verdict == OK) != want || strings.Contains(fmt.Sprint(found), "another cluster") == want {
			t.Errorf("with the UID %s: %+v", uid, found)
		}
		for _, r := range other.Requests("GET /api/v1/namespaces/kube-system") {
			if !strings.HasSuffix(r.Target, "?resourceVersion=0") {
				t.Errorf("%s needs etcd", r.Target)
			}
		}
	}
}
