package clients

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// documented runs a subtest for each match of the pattern's group in docs/login.md. It fails if the
// page and the cases differ, also in the short form, which runs none of the cases.
func documented[Case any](t *testing.T, pattern string, cases map[string]Case, test func(t *testing.T, text string, c Case)) {
	t.Helper()
	found := regexp.MustCompile(pattern).FindAllStringSubmatch(read(t, "../../../docs/login.md"), -1)
	if len(found) != len(cases) {
		t.Errorf("docs/login.md has %d rows, and the test has %d cases", len(found), len(cases))
	}
	for _, groups := range found {
		c, ok := cases[groups[1]]
		if !ok {
			t.Errorf("docs/login.md has %s, and the test has no case for it", groups[1])
		} else if !testing.Short() {
			t.Run(groups[1], func(t *testing.T) { test(t, groups[1], c) })
		}
	}
}

// Each flag meets the kind of issuer that the manual names for it.
func TestClientLoginFlags(t *testing.T) {
	address, err := launch.FreeAddress("127.0.0.1:0")
	check(t, err)
	_, port, _ := net.SplitHostPort(address)
	type flag struct {
		issuerOptions
		request string // matches the request that the issuer has authorized
	}
	documented(t, "(?m)^\\| `(--[^`]*)` \\|", map[string]flag{
		"--callback-port=8000": {issuerOptions{
			settings: `"client": {"application_type": "web", "redirect_uris": ["http://` + address + `/callback"]}`,
			loginArg: "--callback-port=" + port,
		}, `"redirect_uri":"http://` + address},
		"--callback-host=localhost": {issuerOptions{
			settings: `"client": {"redirect_uris": ["http://localhost/callback"]}`,
		}, `"redirect_uri":"http://localhost:`},
		"--client-secret-file=~/.kube/secret": {issuerOptions{
			settings: `"client": {"token_endpoint_auth_method": "client_secret_basic", "client_secret": "a:secret+1"}`,
		}, `"client_id":"kuberelay"`},
		"--offline-access":       {issuerOptions{settings: `"hideOfflineAccess": true`}, `"scope":"openid email groups offline_access"`},
		"--offline-access=false": {issuerOptions{settings: `"alwaysRefresh": true`}, `"scope":"openid email groups"`},
		// Without a prompt, the issuer drops offline_access.
		"--prompt=": {issuerOptions{settings: `"alwaysRefresh": true`}, `"scope":"openid email groups"`},
		"--scope=NAME": {issuerOptions{
			claims: "department: platform", loginArg: "--scope=staff",
		}, `"scope":"openid email staff offline_access"`},
		"--auth-param=NAME=VALUE": {issuerOptions{
			settings: `"conformIdTokenClaims": true, "claimsParameter": true`,
			loginArg: regexp.MustCompile(`'--login-arg=(--auth-param=claims=[^']+)'`).FindStringSubmatch(read(t, "../../../docs/identity-providers.md"))[1],
		}, `"claims":`},
	}, func(t *testing.T, text string, f flag) {
		f.loginArg, f.settings = cmp.Or(f.loginArg, text), strings.TrimSuffix(shortTokens+","+f.settings, ",")
		i := startIssuer(t, f.issuerOptions)
		i.write(".kube/secret", "a:secret+1\n")
		i.logIn(whoami, "ann").finish(`ann@example\.org`)
		i.node.await(`authorized .*` + f.request)
		i.checkRenewal("ann")
	})
}

func TestClientLoginCommands(t *testing.T) {
	documented(t, "(?m)\\| `(kuberelay log[^`]*)` \\|$", map[string]func(i *issuer, command string){
		"kuberelay login": func(i *issuer, command string) {
			i.logIn(command, "ann").finish(`Logged in to \S+ as ann@example\.org`)
			i.checkRenewal("ann")
		},
		"kuberelay login --prompt=login": func(i *issuer, command string) {
			i.logIn(whoami, "ann").finish()
			i.logIn(command, "bob").finish(`Logged in to \S+ as bob@example\.org`)
			i.checkRenewal("bob")
		},
		"kuberelay login --browser=false": func(i *issuer, command string) {
			p := i.onTerminal(command)
			i.browse(p.await(`enter the code \S+:\s+(\S+)\s`), "ann", p.await(`enter the code (\S+):`), "Sign-in Success")
			p.finish(`Logged in to \S+ as ann@example\.org`)
			i.checkRenewal("ann")
		},
		"kuberelay login --browser": func(i *issuer, command string) {
			// The person's browser is elsewhere, and cannot reach the port to which the issuer sends it.
			var ended string
			i.browser.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
				if ended = r.URL.String(); r.URL.Scheme == "http" {
					return http.ErrUseLastResponse
				}
				return nil
			}
			p := i.onTerminal("BROWSER= " + command)
			i.browse(p.await(`in a browser:\s+(\S+)\s`), "ann", "", "Redirecting")
			fmt.Fprintln(p.stdin, ended)
			p.finish(`Logged in to \S+ as ann@example\.org`)
			i.checkRenewal("ann")
		},
		"kuberelay logout": func(i *issuer, command string) {
			i.logIn(whoami, "ann").finish()
			i.run("cp -a .cache copy; "+command, `Logged out from`)
			i.node.await(`revoked at revocation`)
			i.run("! "+whoami, `not logged in`)
			i.run("! XDG_CACHE_HOME=$HOME/copy "+whoami, `has ended .*invalid_grant`)
		},
	}, func(t *testing.T, command string, test func(*issuer, string)) {
		test(startIssuer(t, issuerOptions{settings: shortTokens}), command)
	})
}

func TestClientLoginInChromium(t *testing.T) {
	i := startIssuer(t, issuerOptions{settings: shortTokens})
	p := i.onTerminal("kubectl get pods")
	i.run(fmt.Sprintf(`node issuer/browser.js "$(command -v %q)" %s ann`, cmp.Or(os.Getenv("CHROMIUM"), "chromium"), p.await(opened)),
		`You are logged in as ann@example\.org`)
	p.finish(`web +1/1`)
	i.checkRenewal("ann")
}

// In its default settings, the issuer gives a refresh token only for offline_access with consent.
func TestClientLoginSaysWhyItWillNotRenew(t *testing.T) {
	i := startIssuer(t, issuerOptions{})
	i.logIn("kuberelay login --prompt=", "ann").finish(`no refresh token.*--prompt=auto`)
	i.logIn("kuberelay login --offline-access=false", "ann").finish(`no refresh token.*with --offline-access`)
}

func TestClientLoginWithClaimsOnlyAtUserinfo(t *testing.T) {
	const advice = `.*only at its userinfo endpoint.*conformIdTokenClaims: false`
	for claims, cause := range map[string]string{"groups: engineering": "lacks the claim groups", "sub: ann": "has no claim email"} {
		t.Run(cause, func(t *testing.T) {
			i := startIssuer(t, issuerOptions{settings: `"conformIdTokenClaims": true`, claims: claims})
			i.logIn("kuberelay login", "ann").finish()
			i.run("! kubectl get --raw=/api", cause+advice)
			i.run("kuberelay login >token; ! kuberelay doctor --config=config.yaml --token-file=token", `(?s)no (groups|claim\s+email)`+strings.ReplaceAll(advice, " ", `\s+`))
		})
	}
}

func TestClientLoginAfterAKeyIsWithdrawn(t *testing.T) {
	i := startIssuer(t, issuerOptions{})
	i.logIn("kuberelay login", "ann").finish()
	i.run("kuberelay login | jq -r .status.token >old.token") // After this, no routine check is due for a minute.
	fmt.Fprintln(i.node.stdin)
	i.node.await("the key is replaced")

	// Another person's token with the new key makes kuberelay serve fetch the keys at once.
	i.deleteCookies()
	i.logIn("XDG_CACHE_HOME=$HOME/bob "+whoami, "bob").finish(`bob@example\.org`)
	i.run(`! kubectl --token="$(cat old.token)" get --raw=/api`, `a key that its issuer does not publish`)

	// After the 401, kubectl runs the plugin again, which renews the token without a terminal.
	i.run(whoami+" || "+whoami, `ann@example\.org`)
	if n := i.renewals(); n != 1 {
		t.Errorf("%d renewals, want 1", n)
	}
}
