//go:build slow

package accesscontrol_test

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestARefusalNamesOnlyTheCallersClient(t *testing.T) {
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Policies = append(cfg.Policies, policy.Config{Name: "bind", Rules: []policy.Rule{
			{Verbs: []string{"create"}, APIGroups: []string{"*"}, Resources: []string{"clusterrolebindings"}},
		}})
		for _, team := range [][2]string{{"first", "bind"}, {"second", "all"}} {
			cfg.Clients = append(cfg.Clients, config.Client{
				Name: team[0], People: &identify.People{},
				Match:  []identify.Match{{Certificate: &identify.CertificateMatch{Organization: team[0]}}},
				Grants: []config.Grant{{Cluster: "test", Credential: "broker", Policy: team[1]}},
			})
		}
	})
	const (
		named   = `"message":"client first/ann (only one client applies at a cluster): `
		head    = " HTTP/1.1\nHost: localhost"
		binding = `{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRoleBinding","roleRef":{"kind":"ClusterRole","name":"a"}}`
	)
	for name, c := range map[string]struct{ request, body, want string }{
		"a policy":        {"GET " + testdaemon.Secrets + head, "", named + "no rule"},
		"a cluster":       {"GET /clusters/other/api" + head, "", named + "the client may not"},
		"no such cluster": {"GET /clusters/none/api" + head, "", named + "the client may not"},
		"impersonation":   {"GET /api" + head + "\nImpersonate-User: bob", "", named},
		"a write's content": {"POST /apis/rbac.authorization.k8s.io/v1/clusterrolebindings" + head +
			"\nContent-Type: application/json\nContent-Length: " + strconv.Itoa(len(binding)), binding, named},
		"a probe": {"GET /readyz" + head + "\nAccept: " + hosts.Accept, "", `"client":"first/ann"`},
	} {
		w := r.Connect("tls", r.Certificate("ann", "second", "first"))
		w.Send(testdaemon.Lines(c.request) + c.body)
		if got := w.Receive(http.MethodGet); !strings.Contains(got.Body, c.want) || strings.Contains(got.Body, "second/") {
			t.Errorf("%s: got %d %s, want %s", name, got.Code, got.Body, c.want)
		}
	}
	if got := r.Ask(t, "GET "+testdaemon.Secrets+head+testdaemon.Bearer(testdaemon.BobToken)); !strings.Contains(got.Body, `"client bob: no rule`) {
		t.Errorf("a client of one person: %s", got.Body)
	}
}
