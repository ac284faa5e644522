//go:build slow

package setup

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

const (
	selfReview   = "POST /apis/authentication.k8s.io/v1/selfsubjectreviews"
	accessReview = "POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
)

// authenticate makes the cluster accept the tokens NAME-canary…, and treat the user admin as one.
func (h *host) authenticate() {
	userOf := func(r *http.Request) (string, bool) {
		name, _, ok := strings.Cut(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), "-canary")
		return name, ok
	}
	h.api.Handle(selfReview, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if name, ok := userOf(r); ok {
			fakeapi.WhoAmI(name).ServeHTTP(w, r)
		} else {
			fakeapi.Unauthorized().ServeHTTP(w, r)
		}
	}))
	h.api.Handle(accessReview, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, _ := userOf(r)
		fakeapi.Text(201, fmt.Sprintf(`{"status":{"allowed":%t}}`, name == "admin")).ServeHTTP(w, r)
	}))
}

// ownCredentials runs init --own-credentials for bastion-1.
func ownCredentials(t *testing.T, token string) (*host, Result) {
	useNames(t)
	h := newHost(t)
	h.authenticate()
	h.OwnCredentials, h.Host, h.Users, h.admin.AuthInfos["u"].Token = true, "bastion-1", nil, token
	return h, must(h.run(t))
}

// kubeconfigOf writes a user's kubeconfig. The server's empty fields are the host's cluster's.
func (h *host) kubeconfigOf(t *testing.T, user api.AuthInfo, server api.Cluster) string {
	if server.Server == "" {
		server.Server = h.api.URL
	}
	if server.CertificateAuthorityData == nil {
		server.CertificateAuthorityData = h.api.CAPEM
	}
	k, path := h.admin.DeepCopy(), filepath.Join(t.TempDir(), "kubeconfig")
	k.AuthInfos["u"], k.Clusters["c"] = &user, &server
	write(t, path, string(must(clientcmd.Write(*k))))
	return path
}

func (h *host) withToken(t *testing.T, name, token string) UserOptions {
	from := h.kubeconfigOf(t, api.AuthInfo{Token: token}, api.Cluster{})
	return UserOptions{Config: h.paths().Config, Name: name, CredentialFrom: from}
}

// Later releases must open these files. If the format changes, keep reading this one.
func TestTheStoredFormatOfCredentials(t *testing.T) {
	const user = `apiVersion: v1
clusters: null
contexts:
- context:
    cluster: ""
    user: ann@example.org
  name: kuberelay-user
current-context: kuberelay-user
kind: Config
users:
- name: ann@example.org
  user:
    client-certificate-data: %s
    client-key-data: %s
    token: ann@example.org-canary
`
	const health = `apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: %s
    server: %s
  name: prod
contexts:
- context:
    cluster: prod
    user: ben
  name: kuberelay-health-checks
current-context: kuberelay-health-checks
kind: Config
users:
- name: ben
  user:
    token: ben-canary
`
	h, r := ownCredentials(t, "ben-canary")
	expires, encode := time.Now().Add(time.Hour).Truncate(time.Second), base64.StdEncoding.EncodeToString
	certificate, key := h.api.CA.ClientCertificateUntil(t, expires, "ann")
	from := h.kubeconfigOf(t, api.AuthInfo{Token: "ann@example.org-canary", ClientCertificateData: certificate, ClientKeyData: key},
		api.Cluster{Server: "https://127.0.0.1:1/", ProxyURL: "http://127.0.0.1:1"}) // neither is used
	must(AddUser(t.Context(), UserOptions{Config: r.Config, Name: `CORP\ann`, CredentialFrom: from}))
	for path, want := range map[string]string{
		h.Layout.Config + "/user-credentials/prod/ann@CORP.kubeconfig": fmt.Sprintf(user, encode(certificate), encode(key)),
		h.Layout.Config + "/prod.kubeconfig":                           fmt.Sprintf(health, encode(h.api.CAPEM), h.api.URL),
	} {
		if diff := cmp.Diff(want, h.files(t)[path]); diff != "" || must(os.Stat(path)).Mode() != 0o600 {
			t.Errorf("%s is not private, or differs:\n%s", path, diff)
		}
	}
	cfg := must(config.Load(r.Config))
	u := Users(cfg)[0]
	if u.Credential != "user.prod.ann@CORP" || u.Policy != "everything" || u.Stored.User != "ann@example.org" ||
		!u.Stored.Expires().Equal(expires) || configdir.HealthCredential(&cfg.Clusters[0]).User != "ben" {
		t.Errorf("%+v", u)
	}
}

func TestOwnCredentialsNeedNoAdministrator(t *testing.T) {
	for _, name := range []string{"ann", "admin"} {
		h, r := ownCredentials(t, name+"-canary")
		if n := len(h.api.Requests()) - len(h.api.Requests(selfReview)) - len(h.api.Requests(accessReview)); n > 0 || h.printed != "" {
			t.Errorf("%d requests besides reviews; printed %q", n, h.printed)
		}
		if w := r.Configuration.Warnings(time.Now()); len(w) > 0 || mentions(r.Warnings, "administrator's") != (name == "admin") {
			t.Errorf("%s: warnings %q and %q", name, r.Warnings, w)
		}
		if _, err := AddUser(t.Context(), UserOptions{Config: r.Config, Name: "ann"}); !mentions(err, "--credential-from") {
			t.Error(err)
		}
		must(AddUser(t.Context(), h.withToken(t, "ann", "ann-canary-2")))
		if w := must(RemoveUser(t.Context(), RemoveUserOptions{Config: r.Config, Name: "ann"})).Warnings; mentions(w, "renew --kubeconfig") != (name == "ann") {
			t.Errorf("health checks as %s, warnings %q", name, w)
		}
	}
}

func TestAnUnfitKubeconfigIsRefusedBeforeAnythingIsSent(t *testing.T) {
	h, r := ownCredentials(t, "ben-canary")
	const token = "ann-canary"
	expired, key := h.api.CA.ClientCertificateUntil(t, time.Now().Add(-time.Minute), "ann")
	before, otherCA := h.files(t), newHost(t).api.CAPEM
	h.api.Take()
	for _, c := range []struct {
		want   string
		user   api.AuthInfo
		server api.Cluster
	}{
		{want: "exec plugin", user: api.AuthInfo{Token: token, Exec: &api.ExecConfig{Command: "touch", Args: []string{h.root + "/ran"}}}},
		{want: "auth provider", user: api.AuthInfo{AuthProvider: &api.AuthProviderConfig{Name: "oidc"}}},
		{want: "impersonation fields", user: api.AuthInfo{Token: token, Impersonate: "x"}},
		{want: "impersonation fields", user: api.AuthInfo{Token: token, ImpersonateGroups: []string{"x"}}},
		{want: "password", user: api.AuthInfo{Username: "ann", Password: token}},
		{want: "no credential"},
		{want: "--flatten", user: api.AuthInfo{Token: "REDACTED"}},
		{want: "spaces", user: api.AuthInfo{Token: token + "\nX: y"}},
		{want: "matching pair", user: api.AuthInfo{ClientCertificateData: expired}},
		{want: "expired at", user: api.AuthInfo{ClientCertificateData: expired, ClientKeyData: key}},
		{"its CA differs", api.AuthInfo{Token: token}, api.Cluster{CertificateAuthorityData: otherCA}},
		{"its server URL differs", api.AuthInfo{Token: token}, api.Cluster{Server: h.api.URL + "/k8s/clusters/other"}},
		{"its server URL differs", api.AuthInfo{Token: token}, api.Cluster{Server: "https://127.0.0.1:1", CertificateAuthorityData: []byte{}}},
	} {
		from := h.kubeconfigOf(t, c.user, c.server)
		_, added := AddUser(t.Context(), UserOptions{Config: r.Config, Name: "ann", CredentialFrom: from})
		admin := clientcmd.NewDefaultClientConfig(*must(clientcmd.LoadFromFile(from)), nil)
		_, renewed := Renew(t.Context(), RenewOptions{Config: r.Config, Admin: admin})
		for _, err := range []error{added, renewed} {
			if !mentions(err, c.want) || mentions(err, token) {
				t.Errorf("%v, want %q", err, c.want)
			}
		}
	}
	if diff := cmp.Diff(before, h.files(t)); diff != "" || len(h.api.Requests()) > 0 {
		t.Errorf("%d requests; changes:\n%s", len(h.api.Requests()), diff)
	}
}

func TestAUserWhoCannotBeAddedChangesNothing(t *testing.T) {
	h, r := firstHost(t)
	h.authenticate()
	good := h.withToken(t, "ann", "ann-canary")
	must(AddUser(t.Context(), good))
	os.MkdirAll(r.Config+".renewed/in-the-way", 0o700)
	before := h.files(t)
	for want, o := range map[string]UserOptions{
		"refuses the token":   h.withToken(t, "ben", "wrong"),
		"auth whoami":         h.withToken(t, "ben", "system:anonymous-canary"),
		"cannot replace":      h.withToken(t, "ben", "ben-canary"),
		"want letters":        h.withToken(t, "../ben", "ben-canary"),
		"use --replace":       good,
		"leave out --replace": {Name: "ben", Replace: true, CredentialFrom: good.CredentialFrom},
		"users remove first":  {Name: "alice", Replace: true, CredentialFrom: good.CredentialFrom},
		`no policy "p"`:       {Name: "ben", Policy: "p"},
		`no cluster "c"`:      {Name: "ben", Cluster: "c"},
		"uid: 0":              {Name: "root"},
	} {
		o.Config = r.Config
		if _, err := AddUser(t.Context(), o); !mentions(err, want) || !cmp.Equal(before, h.files(t)) {
			t.Errorf("%v, want %q; changes:\n%s", err, want, cmp.Diff(before, h.files(t)))
		}
	}
}

func TestAddingAndRemovingUsersKeepsCommentsAndTheRest(t *testing.T) {
	for _, policy := range []string{"read-only", "everything"} {
		h := newHost(t)
		h.authenticate()
		h.Policy = policy
		r := must(h.run(t))
		edit(t, r.Config, "\nclients:\n", "\nclients:  # note 1\n# note 2\n")
		edit(t, r.Config, "\n\nlisteners:", "\n# note 3\n\n# note 4\nlisteners:")
		added := must(AddUser(t.Context(), UserOptions{Config: r.Config, Name: "ann", ClusterRole: "edit", PrintRoles: noRoles}))
		want := r.Configuration.Clients[0].Grants[0]
		want.Impersonate.User = "ann"
		if diff := cmp.Diff(want, Users(added.Configuration)[2].Grant); diff != "" || mentions(added.Warnings, "refuses writes") != (policy == "read-only") {
			t.Errorf("warnings %q; the grant differs from init's:\n%s", added.Warnings, diff)
		}
		must(AddUser(t.Context(), h.withToken(t, "ben", "ben-canary")))
		for _, name := range []string{"ann", "ben", "alice", "bob"} {
			cfg := must(RemoveUser(t.Context(), RemoveUserOptions{Config: r.Config, Name: name})).Configuration
			if name == "ben" && cfg.Hash() != r.Configuration.Hash() {
				t.Errorf("something is left:\n%s", h.files(t)[r.Config])
			}
		}
		must(AddUser(t.Context(), UserOptions{Config: r.Config, Name: "ann", PrintRoles: noRoles}))
		if text := h.files(t)[r.Config]; strings.Count(text, "# note ") != 4 {
			t.Errorf("comments are lost:\n%s", text)
		}
	}
}

func TestNoHostKeepsAnOldCredential(t *testing.T) {
	for _, withConfig := range []bool{true, false} {
		h, r := ownCredentials(t, "ann-canary-1")
		o := h.withToken(t, "ann", "ann-canary-1")
		o.Policy = "read-only"
		must(AddUser(t.Context(), o))
		second := must(join(t, bundleFor(t, r.Config, "bastion-2"), t.TempDir()))
		edit(t, filepath.Join(filepath.Dir(second.Config), "prod.kubeconfig"), "127.0.0.1", "localhost")
		want := func(gone, present string) {
			t.Helper()
			bundle := bytes.NewReader(newBundle(t, r.Config, "bastion-2"))
			must(Renew(t.Context(), RenewOptions{Config: second.Config, Bundle: bundle, WithConfig: withConfig, ForClients: contextPerCluster}))
			for _, file := range []string{r.Config, second.Config} {
				must(config.Load(file))
				if files := filesIn(t, filepath.Dir(file)); mentions(files, gone) || !mentions(files, present) {
					t.Errorf("with the configuration: %t: the host of %s has %s, or lacks %s", withConfig, file, gone, present)
				}
			}
		}
		o = h.withToken(t, "ann", "ann-canary-2")
		o.Replace = true
		if u := Users(must(AddUser(t.Context(), o)).Configuration)[0]; u.Policy != "read-only" {
			t.Errorf("the policy is now %s", u.Policy)
		}
		want("ann-canary-1", "ann-canary-2")

		h.admin.AuthInfos["u"].Token = "ben-canary"
		must(Renew(t.Context(), RenewOptions{Config: r.Config, Admin: clientcmd.NewDefaultClientConfig(*h.admin, nil)}))
		write(t, Users(must(config.Load(r.Config)))[0].File+filechange.StagedSuffix, "ann-canary-3") // of a killed --replace
		must(RemoveUser(t.Context(), RemoveUserOptions{Config: r.Config, Name: "ann"}))
		if !withConfig {
			write(t, second.Config, h.files(t)[r.Config]) // as from Git
		}
		want("ann-canary", "ben-canary")
	}
}

func TestAFurtherClusterGetsNoCopyOfAGrantWithAUsersCredential(t *testing.T) {
	f := newFurtherCluster(t)
	f.prod.authenticate()
	f.staging.authenticate()
	must(AddUser(t.Context(), f.prod.withToken(t, "ann", "ann-canary")))
	if r := must(f.add(t)); mentions(r.Granted, "ann") || !mentions(r.Warnings, "users add ann --cluster=staging") {
		t.Errorf("grants for %q, warnings %q", r.Granted, r.Warnings)
	}
	o := f.staging.withToken(t, "ann", "ann-canary-staging")
	o.Config, o.Cluster = f.Config, "staging"
	must(AddUser(t.Context(), o))
	must(RemoveCluster(t.Context(), f.ClusterOptions))
	if files := f.prod.files(t); mentions(files, "ann-canary-staging") || !mentions(files, "ann-canary") {
		t.Error("want only the credential for the removed cluster deleted")
	}
}

func TestInitAcceptsEverySpellingOfAServer(t *testing.T) {
	for _, format := range []string{"https://%s/", "https://%s//", "HTTPS://%s", "https://%s/?timeout=5s", "https://%s#prod"} {
		h := newHost(t)
		h.admin.Clusters["c"].Server = fmt.Sprintf(format, h.api.Addr)
		if _, err := h.run(t); err != nil {
			t.Errorf("%s: %v", format, err)
		}
	}
}

func TestAUsersApproverEntriesAreListed(t *testing.T) {
	_, r := firstHost(t)
	edit(t, r.Config, "\nclients:\n", `
clients:
- {name: leads, match: [{unixGroup: "61234"}], people: {}}
- name: job
  match: [{uid: 61235}]
  grants:
  - {cluster: prod, credential: prod, policy: read-only, onRequest: {maxFor: 1h, approvers: {bob: [], "client:leads/bob": [], "client:alice": []}}}
`)
	removed := must(RemoveUser(t.Context(), RemoveUserOptions{Config: r.Config, Name: "bob"}))
	added := must(AddUser(t.Context(), UserOptions{Config: r.Config, Name: "bob", PrintRoles: noRoles}))
	for _, w := range [][]string{removed.Warnings, added.Warnings} {
		if !mentions(w, `delete "bob" from`) || !mentions(w, `delete "client:leads/bob" from`) || mentions(w, "client:alice") {
			t.Errorf("warnings %q", w)
		}
	}
	if _, err := RemoveUser(t.Context(), RemoveUserOptions{Config: r.Config, Name: "alice"}); !mentions(err, "approvers") {
		t.Errorf("%v, want the entry that needs the client", err)
	}
}

func TestOnlyANewClientFallsThrough(t *testing.T) {
	f := newFurtherCluster(t)
	f.GrantsLike = ""
	must(f.add(t))
	for name, want := range map[string]bool{"ann": true, "data": false} {
		cfg := must(AddUser(t.Context(), UserOptions{Config: f.Config, Name: name, Cluster: "staging", PrintRoles: noRoles})).Configuration
		if got := cfg.Clients[findUser(cfg, name)].FallThrough; got != want {
			t.Errorf("%s has fallThrough: %t", name, got)
		}
	}
}
