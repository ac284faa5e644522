package doctor

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	own "github.com/kuberelay/kuberelay/proxy/localreply"
)

func TestARefusalByKuberelayIsQuoted(t *testing.T) {
	const fails, warns = Failed, Warning
	for name, c := range map[string]struct {
		refusal     own.Status
		route       string
		check, text string
		verdict     Verdict
	}{
		"no grant":                   {own.Cluster(""), "GET /readyz", "access", "ask kuberelay's operator for a grant", fails},
		"revoked":                    {own.Unauthenticated(errors.New("you are\x1b revoked")), "GET /readyz", "access", "revoked", fails},
		"another host name":          {own.Host(&http.Request{Host: "alias"}), "GET /readyz", "access", `"alias"`, fails},
		"a policy without the probe": {own.Forbidden("Policy", "not /readyz"), "GET /readyz", "readyz", "not /readyz", warns},
		"a policy without discovery": {own.Forbidden("Policy", "not /apis"), "GET /apis", "api-groups", "not /apis", fails},
	} {
		t.Run(name, func(t *testing.T) {
			s := fakeapi.New(t, fakeapi.Options{})
			s.Handle(c.route, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { c.refusal.Write(w, "id") }))
			s.Handle("GET /apis/discovery.k8s.io/v1/namespaces/default/endpointslices", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				own.Forbidden("Policy", "no").Write(w, "id")
			}))
			found := examine(t, served(s, nil))
			if f := first(t, found, c.check); f.Verdict != c.verdict || !strings.Contains(f.Text, c.text) || strings.Contains(f.Text, "\x1b") {
				t.Errorf("%+v, want %s and %q", f, c.verdict, c.text)
			}
			for _, f := range found {
				if f.Check == "discovery" && f.Verdict != OK || f.Check == c.check && strings.Contains(f.Do, "ClusterRole") {
					t.Errorf("advice for the cluster's administrator: %+v", f)
				}
			}
		})
	}
}

func TestAHostsReportNamesTheClient(t *testing.T) {
	for client, want := range map[string]string{"ci": "you are client ci", "dev/ann\x1b": " (only one client applies at a cluster)"} {
		s := fakeapi.New(t, fakeapi.Options{})
		s.Handle("GET /readyz", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(hosts.Report{Cluster: "prod", Client: client})
		}))
		if f := first(t, examine(t, served(s, nil)), "client"); !strings.Contains(f.Text, want) || strings.Contains(f.Text, "\x1b") {
			t.Errorf("%+v, want %q", f, want)
		}
	}
}
