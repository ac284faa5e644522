package forward_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// hostFailures receives [forward.Result.HostFailed] of each request.
type hostFailures struct {
	testdaemon.NoObserver
	got chan bool
}

func (h hostFailures) End(r *accesscontrol.Request) { h.got <- r.Result.HostFailed }

func TestAProxyKnowsAHostsOwnFailures(t *testing.T) {
	t.Parallel()
	missingRoles := hostError(accesscontrol.ForbiddenImpersonation)
	ofWebhook := http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("X-Kubernetes-Pf-Flowschema-Uid", "1")
		missingRoles.ServeHTTP(w, q)
	})
	for name, c := range map[string]struct {
		response     http.Handler
		isHost, want bool
	}{
		"missing roles":          {missingRoles, true, true},
		"a full audit log":       {hostError(localreply.Audit()), true, true},
		"RBAC":                   {fakeapi.Status(http.StatusForbidden, "Forbidden", "no", 0), true, false},
		"the host's policy":      {hostError(localreply.Forbidden("Policy", "no")), true, false},
		"a webhook's same cause": {ofWebhook, true, false},
		"an API server's":        {missingRoles, false, false},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			s := twoHosts(t)
			for _, server := range s.Servers {
				s.Cluster.Hosts.Accepted(server.Addr, time.Now(), c.isHost)
				server.Handle("GET /api/v1/nodes", c.response)
			}
			recorder := hostFailures{got: make(chan bool, 1)}
			h := proxy.NewHandler(proxy.Options{Registry: &s.Registry, Observer: recorder, APIPrefix: "/", Cluster: s.Cluster})
			resp, err := s.Client.Get(testdaemon.Serve(t, h).URL + "/api/v1/nodes")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if body := testdaemon.ReadAll(t, resp); body == "" {
				t.Error("the client gets no body")
			}
			if got := <-recorder.got; got != c.want {
				t.Errorf("HostFailed is %t", got)
			}
		})
	}
}
