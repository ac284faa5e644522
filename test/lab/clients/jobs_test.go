package clients

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"sigs.k8s.io/yaml"
)

const githubClaims = `repository_id: "74", ref: refs/heads/main`

// idTokens returns the ID token of a job for an audience.
type idTokens func(audience string) string

// The jobs' scripts run with ID tokens of a fake issuer. Only kuberelay serve
// identifies clients.
func TestClientCIJobs(t *testing.T) {
	check(t, cluster.Create(t.Context(), "/api/v1/namespaces", named("shop")))
	check(t, cluster.Create(t.Context(), "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings", object{
		"metadata": object{"name": "deploy"},
		"roleRef":  object{"kind": "ClusterRole", "name": "cluster-admin"},
		"subjects": []object{{"kind": "User", "name": "shop-deploy"}},
	}))
	for _, system := range []struct {
		name, claims string
		start        func(*relay, idTokens) *process
	}{
		{"GitHub", githubClaims, startGitHubJob},
		{"GitLab", recipe(t, "project_id:"), startGitLabJob},
	} {
		t.Run(system.name, func(t *testing.T) {
			r, issuer := newRelay(t, "shop-deploy"), fakeissuer.Start(t)
			r.write("issuer.crt", string(issuer.Authority()))
			r.serve("oidc", strings.NewReplacer(
				`"https://token.actions.githubusercontent.com"`, fmt.Sprintf("%q, caFile: %q", issuer.URL, r.path("issuer.crt")),
				githubClaims, system.claims,
			).Replace(r.recipe("name: shop-deploy")))
			deploy := func(branch, image string) *process {
				r.write("deploy/shop.yaml", strings.NewReplacer(
					"{name: shop}", "{name: "+r.namespace+", namespace: shop}",
					"image: lab", "image: "+image,
				).Replace(read(t, "testdata/shop/shop.yaml")))
				return system.start(r, func(audience string) string {
					claims := object{"aud": audience}
					check(t, yaml.Unmarshal([]byte("{"+strings.Replace(system.claims, "main", branch, 1)+"}"), &claims))
					return issuer.IDToken(claims)
				})
			}

			deploy("main", "first").finish(`deployment\S+ created`)
			r.kill()
			deploy("main", "second").finish(`deployment\S+ configured`)
			r.checkFailover()
			stranger := deploy("feature", "third")
			if stranger.wait(waitLimit) == nil {
				t.Fatalf("another branch may deploy:\n%s", stranger)
			}
			stranger.await(`must be logged in|provide credentials`)
		})
	}
}

func startGitHubJob(r *relay, token idTokens) *process {
	runner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Authorization") == "bearer of-the-job" {
			json.NewEncoder(w).Encode(object{"value": token(req.FormValue("audience"))})
		}
	}))
	r.t.Cleanup(runner.Close)
	r.export("ACTIONS_ID_TOKEN_REQUEST_URL", runner.URL+"/?api-version=2.0")
	r.export("ACTIONS_ID_TOKEN_REQUEST_TOKEN", "of-the-job")
	var job struct{ Steps []struct{ Run string } }
	check(r.t, yaml.Unmarshal([]byte(r.recipe("id-token: write")), &job))
	return r.start(job.Steps[len(job.Steps)-1].Run)
}

func startGitLabJob(r *relay, token idTokens) *process {
	var jobs map[string]struct {
		IDTokens map[string]struct{ Aud string } `json:"id_tokens"`
		Script   []string
	}
	check(r.t, yaml.Unmarshal([]byte(r.recipe("id_tokens:")), &jobs))
	for name, wanted := range jobs["deploy"].IDTokens {
		r.export(name, token(wanted.Aud))
	}
	return r.start(strings.Join(jobs["deploy"].Script, "\n"))
}
