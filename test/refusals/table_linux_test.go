//go:build slow

package refusals

import (
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// table has a row for each refusal.
var table = []struct {
	name    string
	refusal string // as [refusalsInSource] names it
	want    string // in a line that each program prints

	// kubectl has its arguments. Default: "get secrets", and "helm list", which also lists secrets.
	kubectl  string
	single   bool // the listener is like kubectl proxy's
	coldOnly bool // a warm cache of discovery avoids the refusal, or makes no difference

	before, whileWatching func(*scene) // bring the refusal about
}{
	{
		name: "an unknown token", refusal: "Unauthenticated", want: "the bearer token is not valid; check it",
		before: func(s *scene) { s.token = "unknown" },
	},
	{name: "a revoked client", refusal: "Unauthenticated", want: "an operator has revoked the client", before: revoke},
	{
		name: "a foreign host name", refusal: "Host", want: `does not accept the request's host name "localhost:`,
		before: reload(func(cfg *config.Configuration) { cfg.Listeners[1].Hosts = []string{"kube.example.org"} }),
	},
	{name: "a removed host", refusal: "HostRemoved", want: "was removed from the installation", before: canned(localreply.HostRemoved())},
	{name: "no grant", refusal: "Cluster", want: "or the cluster does not exist; check the server's URL", before: dropGrant},
	{
		name: "a path without a cluster", refusal: "NoCluster", want: "serves only paths that begin with /clusters/NAME",
		before: reload(func(cfg *config.Configuration) { cfg.Listeners[1].Cluster = "" }),
	},
	{name: "no grant, in whoami", refusal: "Cluster", want: "may not use this cluster", kubectl: "auth whoami", coldOnly: true, before: dropGrant},
	{
		name: "a policy", refusal: "Policy", before: allow(onPods("get"), onPaths("*")),
		want: `no rule of policy "all" allows list on secrets in namespace "team-a"; kubectl auth can-i --list`,
	},
	{
		name: "a policy, in exec", refusal: "Policy", kubectl: "exec p -- true", before: allow(onPods("get"), onPaths("*")),
		want: `pods/exec "p" in namespace "team-a"`,
	},
	{name: "a policy without discovery", refusal: "Policy", want: "add the rule " + message.ClientPathsRule, coldOnly: true, before: allow(onPods("get"))},
	{
		name: "a policy without OpenAPI", refusal: "Policy", want: "add the rule " + message.ClientPathsRule, kubectl: "apply -f pod.json",
		before: func(s *scene) {
			s.File("pod.json", `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"p"}}`)
			allow(onPods("*"), onPaths("/api", "/api/*", "/apis"))(s)
		},
	},
	{
		name: "a policy without watch", refusal: "Policy", want: "allows watch on pods", kubectl: "get pods -w", coldOnly: true,
		before: allow(onPods("list"), onPaths("*")),
	},
	{
		name: "a flag of kuberelay run", refusal: "Policy", want: `--read-only refuses list on secrets in namespace "team-a"; kubectl auth can-i`,
		before: reload(func(cfg *config.Configuration) {
			cfg.Policies[0].Flag, cfg.Policies[0].Rules = "--read-only", []policy.Rule{onPods("get"), onPaths("*")}
		}),
	},
	{
		name: "another context under kuberelay run", refusal: "Context in contexts.go", want: "use kuberelay run --context=prod", coldOnly: true,
		before: canned(localreply.Forbidden("Context", `kuberelay run serves only the context "dev": for this one, use kuberelay run --context=prod`)),
	},
	{name: "--as", refusal: "Impersonation", want: `may not impersonate the user "root"; leave out --as`, kubectl: "get pods --as=root"},
	{name: "--as-uid", refusal: "UnsupportedImpersonation", want: "leave out --as-uid and --as-user-extra", kubectl: "get pods --as=root --as-uid=7"},
	{
		name: "a cluster that ignores impersonation", refusal: "Impersonation in ignored_impersonation.go", want: "the cluster ignores impersonation",
		before: canned(accesscontrol.IgnoredImpersonation),
	},
	{
		name: "removed roles", refusal: "Credential in forbidden_impersonation.go", want: "ask kuberelay's operator",
		before: canned(accesscontrol.ForbiddenImpersonation),
	},
	{name: "a token in the query", refusal: "BadRequest", want: "credentials do not belong in the query", kubectl: "get --raw=/api?access_token=x", coldOnly: true},
	{
		name: "a write that needs a second verb", refusal: "Policy in review_write.go", want: "policy all: ", kubectl: putPod, coldOnly: true,
		before: dryRun(fakeapi.Respond(http.StatusCreated, podJSON, "Content-Type", "application/json"), podJSON),
	},
	{
		name: "a refused dry run", refusal: "DryRun in review_write.go", want: "the webhook says no", kubectl: putPod, coldOnly: true,
		before: dryRun(fakeapi.Status(http.StatusBadRequest, "BadRequest", "the webhook says no", 0), podJSON),
	},
	{
		name: "a write that is too large to check", refusal: "BadRequest in review_write.go", want: "exceeds 3 MiB", kubectl: putPod, coldOnly: true,
		before: dryRun(fakeapi.Never(), largePod()),
	},
	{
		name: "containers that are too large to record", refusal: "BadRequest in review_write.go", want: "containers have to be recorded", coldOnly: true,
		kubectl: "replace -f pod.json --raw=" + testdaemon.Pods + "/p/ephemeralcontainers",
		before:  func(s *scene) { s.File("pod.json", largePod()) },
	},
	{
		name: "a credential that may not list namespaces", refusal: "Namespaces in shared_namespaces.go", kubectl: "get --raw=/api/v1/namespaces", coldOnly: true,
		want: "to list and watch namespaces; try one of these with --namespace: team-*",
		before: func(s *scene) {
			s.Handle("GET /api/v1/namespaces", fakeapi.Status(http.StatusForbidden, "Forbidden", "no", 0))
			s.Reload(func(cfg *config.Configuration) {
				cfg.Policies[0].Rules[0].Namespaces = []string{"team-*"}
				cfg.Clients[0].Grants[0].ListNamespaces = config.ListNamespacesAllowed
			})
		},
	},

	{name: "the filter", refusal: "Filter", want: "filter refuses the path " + testdaemon.PodExec, kubectl: "exec p -- true", single: true},
	{
		name: "the filter's hosts", refusal: "Filter", want: "the proxy's --accept-hosts", single: true,
		before: reload(func(cfg *config.Configuration) { cfg.Listeners[0].Filter.AcceptHosts = []string{"^kube$"} }),
	},
	{
		name: "another prefix", refusal: "OutsidePrefix", want: "is outside the proxy's --api-prefix", single: true,
		before: reload(func(cfg *config.Configuration) { cfg.Listeners[0].APIPrefix = "/k8s/" }),
	},

	{
		name: "no API server", refusal: "NoUpstream", want: "no API server of the cluster can be used",
		before: func(s *scene) { s.Servers[0].Down() },
	},
	{
		name: "no credential", refusal: "Credential", want: "cannot obtain a credential of this listener",
		before: reload(func(cfg *config.Configuration) {
			cfg.Credentials[0] = auth.CredentialConfig{Name: "broker", Exec: &auth.ExecConfig{Command: "/bin/false", Timeout: time.Minute}}
		}),
	},
	{
		name: "a refused credential", refusal: "RefusedCredential", want: "the API server refuses a credential of this listener",
		before: func(s *scene) { s.Handle("GET "+testdaemon.Secrets, fakeapi.Unauthorized()) },
	},
	{
		name: "a full disk", refusal: "Audit", want: "cannot write its audit event; tell its operator", kubectl: "delete pod p", coldOnly: true,
		before: func(s *scene) { s.FillDisk() },
	},
	{
		name: "a lost answer", refusal: "BadGateway", want: "the request may have been processed", kubectl: "delete pod p",
		before: func(s *scene) { s.Handle("DELETE "+testdaemon.Pods+"/p", fakeapi.Hangup()) },
	},
	{
		name: "a redirect", refusal: "Redirect", want: "redirects to another server",
		before: func(s *scene) {
			s.Handle("GET "+testdaemon.Secrets, fakeapi.Respond(http.StatusFound, "", "Location", "https://127.0.0.1:1/"))
		},
	},
	{
		name: "no upgrade", refusal: "NoUpgrade", want: "responded to the upgrade with status 200", kubectl: "exec p -- true", coldOnly: true,
		before: func(s *scene) { s.Handle(testdaemon.PodExec, fakeapi.Text(http.StatusOK, "fine")) },
	},
	{name: "a limit", refusal: "Limit", want: "over its limit", coldOnly: true, before: canned(localreply.Limit(errors.New("over its limit")))},
	{name: "a timeout", refusal: "Timeout", want: "did not respond in time", coldOnly: true, before: canned(localreply.Timeout("65 s"))},
	{name: "a full listener", refusal: "Full", want: "all 16 connections", coldOnly: true, before: canned(localreply.Full(16))},
	{name: "a loop", refusal: "Loop", want: "the server leads back", coldOnly: true, before: canned(localreply.Loop())},
	{
		name: "a shell that cannot be recorded", refusal: "Recording", want: "cannot be recorded", kubectl: "exec p -- true", coldOnly: true,
		before: func(s *scene) {
			s.Handle(testdaemon.PodExec, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				localreply.Recording(errors.New("the shell cannot be recorded")).Write(w, localreply.AuditID(r))
			}))
		},
	},
	{
		name: "a request that is ended", refusal: "Ended", want: "the client was removed", coldOnly: true,
		before: canned(localreply.Ended(&flight.EndedError{Reason: flight.CloseRemoved, Message: "the client was removed"})),
	},

	{name: "a revoked watch", refusal: "EndOfWatch", want: "the watch was ended: the client was revoked", kubectl: "get pods -w", whileWatching: revoke},
	{
		name: "an expired watch", refusal: "EndOfWatch", want: "has expired; start it again", kubectl: "get pods -w -o json", coldOnly: true,
		whileWatching: reload(func(cfg *config.Configuration) { cfg.Clients[0].Match[0].Expires = time.Unix(1, 0) }),
	},
	{
		name: "a watch that the cluster no longer allows", refusal: "WatchRefused", want: "the server now returns 403", kubectl: "get pods -w", coldOnly: true,
		whileWatching: func(s *scene) {
			s.Handle("GET "+testdaemon.Pods, fakeapi.Status(http.StatusForbidden, "Forbidden", "no", 0))
			s.watch.Cut()
		},
	},
}

func revoke(s *scene) { s.Revoke("alice") }

func reload(edit func(*config.Configuration)) func(*scene) {
	return func(s *scene) { s.Reload(edit) }
}

var dropGrant = reload(func(cfg *config.Configuration) { cfg.Clients[0].Grants = cfg.Clients[0].Grants[1:] })

func canned(a localreply.Status) func(*scene) { return func(s *scene) { s.answerWith(a) } }

// allow replaces the rules of alice's policy.
func allow(rules ...policy.Rule) func(*scene) {
	return reload(func(cfg *config.Configuration) { cfg.Policies[0].Rules = rules })
}

func onPods(verb string) policy.Rule {
	return policy.Rule{Verbs: []string{verb}, APIGroups: []string{""}, Resources: []string{"pods"}}
}

func onPaths(paths ...string) policy.Rule {
	return policy.Rule{Verbs: []string{"get"}, NonResourceURLs: paths}
}

const (
	putPod  = "replace -f pod.json --validate=false"
	podJSON = `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"p","namespace":"team-a","resourceVersion":"7"}}`
)

// largePod exceeds the limit of API servers.
func largePod() string {
	return strings.Replace(podJSON, `"name"`, `"annotations":{"a":"`+strings.Repeat("x", 3<<20)+`"},"name"`, 1)
}

// dryRun lets alice update pods but not create them, so that kuberelay tries her update first.
func dryRun(result http.Handler, pod string) func(*scene) {
	return func(s *scene) {
		s.File("pod.json", pod)
		s.Handle("PUT "+testdaemon.Pods+"/p", result)
		allow(onPods("update"), onPods("get"), onPaths("*"))(s)
	}
}
