package policy

import (
	"strings"
	"testing"
)

func TestAURLWildcardDoesNotBypassTheRulesForResources(t *testing.T) {
	const shop = "/clusters/prod/api/v1/namespaces/shop"
	all := list("*")
	pods := Rule{Verbs: list("get", "list"), APIGroups: list(""), Resources: list("pods", "pods/*"), Namespaces: list("shop")}
	oneSecret := Rule{Verbs: list("list"), APIGroups: list(""), Resources: list("secrets"), ResourceNames: list("public")}
	services := Rule{Verbs: all, APIGroups: list(""), Resources: list("services/proxy")}
	for _, wildcard := range list("*", "/*") {
		p := mustCompile(t, pods, oneSecret, services, Rule{Verbs: all, NonResourceURLs: list(wildcard)},
			Rule{Verbs: list("get"), NonResourceURLs: list("/clusters/test/*")}).WithNamespaceList()
		for line, want := range map[string]bool{
			"GET /version":                                                  true,
			"GET /openapi/v3/api/v1":                                        true,
			"GET /openapi/v3/apis/apps/v1":                                  true,
			"GET /clusters/prod/apis":                                       true,
			"GET " + shop + "/pods/api/log":                                 true,
			"GET " + shop + "/services/web:9090/proxy/api/v1/query":         true,
			"GET /rapid/v1/secrets":                                         true,
			"GET " + shop + "/pods":                                         true,
			"GET " + shop + "/secrets?fieldSelector=metadata.name%3Dpublic": true,
			"GET /clusters/test/api/v1/secrets":                             true,

			"GET " + shop + "/secrets":                                 false,
			"HEAD " + shop + "/secrets/db":                             false,
			"GET " + shop + "/pods?watch=true":                         false,
			"DELETE " + shop + "/pods/web":                             false,
			"GET " + shop + "/pods/web/exec":                           false,
			"GET " + shop + "/pods/web upgrade":                        false,
			"GET /clusters/prod/%61pi/v1/secrets":                      false,
			"GET /k8s/clusters/c-1/apis/apps/v1/deployments":           false,
			"GET /clusters/prod/api/v1/namespaces":                     false, // the list would not be filtered
			"GET " + shop + "/pods/web/api/v1/secrets":                 false, // the gateway's prefix is not known
			"DELETE /clusters/test/api/v1/secrets":                     false,
			"GET /clusters/test/api/v1/nodes/n/proxy/exec upgrade":     false,
			"GET /x" + strings.Repeat("/api/v1/watch", 5000) + "/pods": false,
		} {
			if d := p.Decide(mustParse(t, line)); d.Allowed != want {
				t.Errorf("with %q, %.80s: allowed is %t: %s", wildcard, line, d.Allowed, d.Reason())
			}
		}
		const want = `no rule of policy "read-only" allows list on secrets in namespace "shop"`
		if got := p.Decide(mustParse(t, "GET "+shop+"/secrets")).Reason(); !strings.HasPrefix(got, want) {
			t.Errorf("the reason is %q, want %q", got, want)
		}
	}
}

func TestEachNestedPolicyChecksResourcesBehindAGatewayByItself(t *testing.T) {
	all := list("*")
	everything := []Rule{{Verbs: all, APIGroups: all, Resources: all}, {Verbs: all, NonResourceURLs: all}}
	for url, want := range map[string]bool{"/clusters/prod/*": true, "*": false} {
		p, err := Compile(Config{Name: "a", Rules: everything, Within: []Config{{Name: "b", Rules: []Rule{{Verbs: all, NonResourceURLs: list(url)}}}}})
		if err != nil {
			t.Fatal(err)
		}
		if d := p.Decide(mustParse(t, "GET /clusters/prod/api/v1/secrets")); d.Allowed != want {
			t.Errorf("within %q: allowed is %t: %s", url, d.Allowed, d.Reason())
		}
	}
}

func TestARuleThatNamesAPrefixGoesBeyondAWildcard(t *testing.T) {
	with := func(url string) Config {
		return Config{Rules: []Rule{{Verbs: list("get"), NonResourceURLs: list(url)}}}
	}
	for url, want := range map[string]bool{
		"/clusters/prod/*": true, "/clusters/prod/api/v1/secrets": true, "/openapi/*": false, "/metrics": false, "/*": false,
		"/metrics/*": false, "/debug/pprof/*": false, "/.well-known/*": false, "/openid/*": false,
	} {
		if got := with(url).Beyond(with("*"), 10); (len(got) > 0) != want {
			t.Errorf("beyond the wildcard, %s allows %v", url, got)
		}
	}
	for other, want := range map[string]string{
		"*":        "get a gateway's resources at /custom/* without a rule for them",
		"/version": "get /custom/*",
	} {
		if got := with("/custom/*").Beyond(with(other), 10); len(got) != 1 || got[0].What != want {
			t.Errorf("beyond %s: %v, want %q", other, got, want)
		}
	}
}
