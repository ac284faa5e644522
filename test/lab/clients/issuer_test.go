package clients

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// issuer is the npm package oidc-provider, with a kuberelay serve that accepts its ID tokens.
// The shell is that of a person, whose KUBECONFIG comes from kuberelay kubeconfig.
type issuer struct {
	*relay
	url     string
	node    *process
	browser *http.Client
}

// issuerOptions say how a test differs from the setup in docs/login.md.
type issuerOptions struct {
	settings string // fields of a JSON object; see testdata/issuer/issuer.js
	claims   string // that the client's match wants; default: the group engineering
	loginArg string
}

const peopleFormat = `issuers: [{name: corp, url: %q, caFile: %q, audience: kuberelay}]
clients:
- name: engineering
  match: [{oidc: {issuer: corp, claims: {%s}}}]
  people: {claim: email}
  grants: [{cluster: prod, credential: prod, policy: all, impersonate: {user: "{person}", groups: [ops]}}]
policies:
- {name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}, {verbs: ["*"], nonResourceURLs: ["*"]}]}
`

func startIssuer(t *testing.T, o issuerOptions) *issuer {
	t.Helper()
	long(t)
	i := &issuer{relay: newRelay(t, "")}
	i.startNode(o.settings)
	i.serve("oidc", fmt.Sprintf(peopleFormat, i.url, cluster.CAFile(), cmp.Or(o.claims, "groups: engineering")))
	command := "kuberelay kubeconfig --config=config.yaml --listener=tls --issuer=corp --certificate-authority=relay.crt --server=" + i.tls
	if o.loginArg != "" {
		command += " '--login-arg=" + o.loginArg + "'"
	}
	i.run(command + " >relay.kubeconfig")
	return i
}

// newIssuer starts only the issuer. The person has no kubeconfig yet.
func newIssuer(t *testing.T, settings string) *issuer {
	t.Helper()
	i := &issuer{relay: &relay{shell: newShell(t)}}
	i.startNode(settings)
	return i
}

// startNode starts the issuer's process, and gives the person a browser.
func (i *issuer) startNode(settings string) {
	t := i.t
	t.Helper()
	check(t, os.Symlink(nodeModules(t, "issuer"), i.path("node_modules")))
	i.copy("issuer")
	cert, key, err := cluster.IssueServing("issuer-"+filepath.Base(i.dir), "127.0.0.1")
	check(t, err)
	i.node = i.start(fmt.Sprintf("node issuer/issuer.js %q %q '{%s}'", cert, key, settings))
	i.url = i.node.await(`issuer (https:\S+)\n`)

	i.write("browser", "#!/bin/sh\necho \"the browser opens $1\" >/dev/tty\n")
	check(t, os.Chmod(i.path("browser"), 0o700))
	i.export("BROWSER", i.path("browser"))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(t, cluster.CAFile())))
	i.browser = &http.Client{Timeout: waitLimit, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	i.deleteCookies()
}

func (i *issuer) deleteCookies() {
	var err error
	i.browser.Jar, err = cookiejar.New(nil)
	check(i.t, err)
}

const (
	whoami = "kubectl auth whoami"
	// opened matches the page that kuberelay login has given to the browser.
	opened = `the browser opens (\S+)\s`
)

// onTerminal starts a command as a person would.
func (i *issuer) onTerminal(command string) *process {
	i.t.Helper()
	return i.start("script -qec '" + command + "' /dev/null")
}

// logIn starts a command on a terminal, and logs in at the page that the command opens.
func (i *issuer) logIn(command, name string) *process {
	i.t.Helper()
	p := i.onTerminal(command)
	i.browse(p.await(opened), name, "", "You are logged in as")
	return p
}

var (
	formPattern  = regexp.MustCompile(`(?s)<form [^>]*action="([^"]+)"(.*?)</form>`)
	inputPattern = regexp.MustCompile(`<input[^>]* name="([^"]+)"(?: value="([^"]*)")?`)
)

// browse opens a page and submits the first form of each page, with the person's name and a
// device's code. The first page without a form must contain want.
func (i *issuer) browse(page, name, code, want string) {
	i.t.Helper()
	typed := map[string]string{"login": name, "password": "any", "user_code": code}
	answer, err := i.browser.Get(page)
	for pages := 1; ; pages++ {
		check(i.t, err)
		body, readErr := io.ReadAll(answer.Body)
		answer.Body.Close()
		check(i.t, readErr)
		form := formPattern.FindStringSubmatch(string(body))
		if form == nil || pages == 10 {
			if !strings.Contains(string(body), want) {
				i.t.Fatalf("page %d does not say %q:\n%s", pages, want, body)
			}
			return
		}
		values := url.Values{}
		for _, input := range inputPattern.FindAllStringSubmatch(form[2], -1) {
			values.Set(input[1], cmp.Or(html.UnescapeString(input[2]), typed[input[1]]))
		}
		answer, err = i.browser.PostForm(html.UnescapeString(form[1]), values)
	}
}

func (i *issuer) renewals() int { return strings.Count(i.node.output(), "granted refresh_token\n") }

// shortTokens are so close to their expiry that kuberelay login renews them at every call.
const shortTokens = `"lifetime": 30`

// checkRenewal runs kubectl without a terminal, with an issuer of shortTokens. It does so twice,
// since the issuer accepts a public client's refresh token only once.
func (i *issuer) checkRenewal(name string) {
	i.t.Helper()
	before := i.renewals()
	for range 2 {
		i.run(whoami, `Username +`+name+`@example\.org`)
	}
	if n := i.renewals() - before; n != 2 {
		i.t.Errorf("%d renewals, want 2", n)
	}
}
