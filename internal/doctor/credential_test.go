package doctor

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

const (
	reviewPath = "POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
	whoamiPath = "POST /apis/authentication.k8s.io/v1/selfsubjectreviews"
)

// reviews answers SelfSubjectAccessReviews, allowing all but some, and remembers
// what was asked.
type reviews struct {
	denied []string
	allows func(rbac.Attributes) bool // in place of denied, if there is one

	wide bool // allows system:masters, too

	mu    sync.Mutex
	asked []string // guarded by mu
}

// resource is how kubectl writes it.
func resource(a rbac.Attributes) string {
	r := a.Resource
	if a.Group != "" {
		r += "." + a.Group
	}
	if a.Subresource != "" {
		r += "/" + a.Subresource
	}
	return r
}

func (v *reviews) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var review struct {
		Kind string `json:"kind"`
		Spec struct {
			ResourceAttributes rbac.Attributes `json:"resourceAttributes"`
		} `json:"spec"`
	}
	if json.NewDecoder(r.Body).Decode(&review) != nil || review.Kind != "SelfSubjectAccessReview" || r.Header.Get("Authorization") != "Bearer "+canary {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	a := review.Spec.ResourceAttributes
	text := fmt.Sprintf("%s %s in %q", a.Verb, resource(a), a.Namespace) + " " + a.Name
	v.mu.Lock()
	v.asked = append(v.asked, text)
	v.mu.Unlock()
	w.WriteHeader(http.StatusCreated)
	allowed := !slices.Contains(v.denied, a.Name) && (a != rbac.Masters || v.wide)
	if v.allows != nil {
		allowed = v.allows(a)
	}
	_, _ = fmt.Fprintf(w, `{"kind":"SelfSubjectAccessReview","status":{"allowed":%v}}`, allowed)
}

// questions are what was asked, sorted.
func (v *reviews) questions() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Sorted(slices.Values(v.asked))
}

func brokered(t *testing.T, v *reviews) (*fakeapi.Server, *folder) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle(whoamiPath, fakeapi.Token(canary, fakeapi.WhoAmI("system:serviceaccount:kube-system:broker")))
	s.Handle(reviewPath, v)
	return s, newFolder(t, s)
}

func TestThePermissionsThatGrantsNeedAreReviewed(t *testing.T) {
	v := &reviews{}
	_, f := brokered(t, v)
	found := f.examine(
		"impersonate: {user: alice, groups: [dev]}}]}", "impersonate: {user: alice, groups: [dev], uid: u1, extra: {team: [red]}}}], allowImpersonation: {users: [alice-admin], groups: [ops, dev]}}\n"+
			`- {name: ci, match: [{uid: 1002}], grants: [{cluster: prod, credential: broker, policy: p, impersonate: {user: "system:serviceaccount:team:deploy", groups: [dev]}}]}`)
	if got := first(t, found, "impersonation"); got.Verdict != OK ||
		got.Text != "cluster prod lets it impersonate everybody whom the grants name: UID u1, extra team=red, group dev, group ops, service account team/deploy, user alice, and 1 more" {
		t.Errorf("%+v", got)
	}
	if got := first(t, found, "identity"); got.Text != "cluster prod identifies it as system:serviceaccount:kube-system:broker" {
		t.Errorf("%+v", got)
	}
	want := []string{
		`impersonate groups in "" dev`,
		`impersonate groups in "" ops`,
		`impersonate groups in "" system:masters`, // of the credential
		`impersonate groups in "" system:masters`, // of the kubeconfig's user
		`impersonate serviceaccounts in "team" deploy`,
		`impersonate uids.authentication.k8s.io in "" u1`,
		`impersonate userextras.authentication.k8s.io/team in "" red`,
		`impersonate users in "" alice`,
		`impersonate users in "" alice-admin`,
	}
	if d := cmp.Diff(want, v.questions()); d != "" {
		t.Error(d)
	}
}

func TestARoleThatAllowsEverythingIsReported(t *testing.T) {
	const alice = "impersonate: {user: alice, groups: [dev]}}]}"
	for name, c := range map[string]struct {
		wide     bool
		grant    string
		text, do string
	}{
		"a role for any group":                   {true, alice, "which no grant needs", "delete the wider ones"},
		"a role for the groups that grants name": {false, alice, "", ""},
		"an administrator's credential":          {true, "impersonate: {}}]}", "which no grant needs", "delete the wider ones"},
		"a grant names the group":                {true, `impersonate: {user: alice, groups: ["system:masters"]}}]}`, "the group system:masters, which is named for alice", "name another group"},
		"a grant has a pattern": {true, `impersonate: {user: "{person}", groupsFrom: {allow: ["team-*"]}}}], people: {}}`,
			"any group, system:masters included", "by their full names"},
	} {
		t.Run(name, func(t *testing.T) {
			s, f := brokered(t, &reviews{wide: c.wide})
			s.Handle("GET /version", fakeapi.Text(200, `{"major":"1","minor":"34"}`))
			var credential, prober Finding
			for _, found := range f.examine(alice, c.grant) {
				if found.Check == "excess" && found.Of == "cluster prod" {
					prober = found
				} else if found.Check == "excess" {
					credential = found
				}
			}
			if (credential.Verdict == Warning) != c.wide || !strings.Contains(credential.Text, c.text) || !strings.Contains(credential.Do, c.do) {
				t.Errorf("%+v, want %q and %q", credential, c.text, c.do)
			}
			if strings.Contains(prober.Text, "health checks do not need") != c.wide {
				t.Errorf("of the kubeconfig's user: %+v", prober)
			}
		})
	}
}

func TestAMissingImpersonationPermissionIsNamed(t *testing.T) {
	_, f := brokered(t, &reviews{denied: []string{"dev"}})
	got := first(t, f.examine(), "impersonation")
	want := Finding{
		Of: "credential broker", Check: "impersonation", Verdict: Failed,
		Text: "cluster prod does not let it impersonate group dev, which alice needs",
		Do:   "allow it: apply the roles that kuberelay rbac --config=" + f.path("config.yaml") + " --cluster=prod prints",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func TestTroubleWithACredential(t *testing.T) {
	for name, tc := range map[string]struct {
		trouble  func(s *fakeapi.Server, f *folder)
		replace  []string
		check    string
		text, do string
		verdict  Verdict
	}{
		"the API server refuses it":      {func(s *fakeapi.Server, _ *folder) { s.Handle(whoamiPath, fakeapi.Text(401, "")) }, nil, "identity", "refuses the credential (401)", "renew the credential", Failed},
		"the API server does not answer": {func(s *fakeapi.Server, _ *folder) { s.Handle(whoamiPath, fakeapi.Hangup()) }, nil, "identity", "EOF", "log", Failed},
		"it may not ask about itself":    {func(s *fakeapi.Server, _ *folder) { s.Handle(reviewPath, fakeapi.Text(403, "")) }, nil, "impersonation", "whether it may impersonate group dev (403)", "system:basic-user", Warning},
		"its review fails":               {func(s *fakeapi.Server, _ *folder) { s.Handle(reviewPath, fakeapi.Text(500, "")) }, nil, "impersonation", "whether it may impersonate group dev (500)", "see the API server's own log", Warning},
		"its plugin fails":               {nil, []string{"tokenFile: DIR/token", "exec: {command: /usr/bin/false}"}, "credential", "cannot be obtained", "run the plugin by hand", Failed},
		"its plugin hangs":               {nil, []string{"tokenFile: DIR/token", "exec: {command: /bin/sleep, args: ['1000'], timeout: 1s}"}, "credential", "cannot be obtained", "run the plugin by hand", Failed},
		"its service account is missing": {nil, []string{"- {name: broker, tokenFile: DIR/token}", "- {name: other, tokenFile: DIR/token}\n" +
			"- {name: broker, serviceAccountToken: {credential: other, cluster: prod, namespace: team, serviceAccount: gone}}"}, "credential", "cannot be obtained", "credential other", Failed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, f := brokered(t, &reviews{})
			if tc.trouble != nil {
				tc.trouble(s, f)
			}
			var ofCredential []Finding
			for _, one := range f.examine(tc.replace...) {
				if one.Of == "credential broker" {
					ofCredential = append(ofCredential, one)
				}
			}
			got := first(t, ofCredential, tc.check)
			if got.Verdict != tc.verdict || !strings.Contains(got.Text, tc.text) || !strings.Contains(got.Do, tc.do) {
				t.Errorf("%+v, want %s with %q and %q", got, tc.verdict, tc.text, tc.do)
			}
		})
	}
}

// The reviews are made as the credential, and with nothing of the kubeconfig's
// user: its client certificate would win.
func TestAReviewIsNotMadeAsTheProbe(t *testing.T) {
	s, f := brokered(t, &reviews{})
	certificate, key := s.CA.ClientCertificate(t, "probe")
	write(t, f.path("probe.crt"), string(certificate))
	write(t, f.path("probe.key"), string(key))
	kubeconfig, err := os.ReadFile(f.path("kubeconfig"))
	if err != nil {
		t.Fatal(err)
	}
	write(t, f.path("kubeconfig"), strings.ReplaceAll(string(kubeconfig), "token: "+canary, "client-certificate: probe.crt, client-key: probe.key"))
	broker, brokerKey := s.CA.ClientCertificate(t, "broker")
	write(t, f.path("broker.crt"), string(broker))
	write(t, f.path("broker.key"), string(brokerKey))
	s.Handle(reviewPath, fakeapi.Text(201, `{"kind":"SelfSubjectAccessReview","status":{"allowed":true}}`))
	s.Handle(whoamiPath, fakeapi.Text(201, "{}"))
	found := f.examine("tokenFile: DIR/token}", "clientCertificate: {certFile: DIR/broker.crt, keyFile: DIR/broker.key}}\n- {name: token, tokenFile: DIR/token}",
		"impersonate: {user: alice, groups: [dev]}}]}", "impersonate: {user: alice}}]}\n- {name: bob, match: [{uid: 1002}], grants: [{cluster: prod, credential: token, policy: p, impersonate: {user: bob}}]}")
	users := map[string]int{}
	for _, r := range s.Requests(reviewPath) {
		users[r.User]++
	}
	if d := cmp.Diff(map[string]int{"broker": 2, "": 2, "probe": 1}, users); d != "" {
		t.Errorf("the reviews were made as %s; %+v", d, found)
	}
	for _, r := range s.Requests("GET /readyz") {
		if r.User != "probe" {
			t.Errorf("the probe was made as %q", r.User)
		}
	}
	if got := first(t, found, "credential"); !strings.Contains(got.Text, "a client certificate") {
		t.Errorf("%+v", got)
	}
}

func TestReviewsAreBounded(t *testing.T) {
	v := &reviews{}
	_, f := brokered(t, v)
	var users []string
	for i := range 3 * maxReviews {
		users = append(users, fmt.Sprintf("u%d", i))
	}
	found := f.examine("impersonate: {user: alice, groups: [dev]}}]}", "impersonate: {user: alice}}], allowImpersonation: {users: ["+strings.Join(users, ", ")+"]}}")
	asked := len(v.questions())
	if got := first(t, found, "impersonation"); got.Verdict != Warning || !strings.Contains(got.Text, "only 100 of 301") || asked != maxReviews+2 {
		t.Errorf("%d reviews, %+v", asked, got)
	}
}

func TestRenewedCredentialsAreNotReportedAsExpiring(t *testing.T) {
	path := write(t, t.TempDir()+"/token", "x")
	soon := time.Now().Add(10 * 24 * time.Hour)
	long := time.Now().Add(-300 * 24 * time.Hour)
	for name, tc := range map[string]struct {
		c       auth.CredentialConfig
		expires time.Time
		written time.Time
		want    bool
	}{
		"a token for a year":               {auth.CredentialConfig{TokenFile: path}, soon, long, true},
		"one that is rewritten every hour": {auth.CredentialConfig{TokenFile: path}, time.Now().Add(time.Hour), time.Now(), false},
		"a certificate for a year":         {auth.CredentialConfig{ClientCertificate: &auth.CertificateFiles{CertFile: path}}, soon, long, true},
		"what a plugin brings":             {auth.CredentialConfig{Exec: &auth.ExecConfig{}}, soon, long, false},
		"a file that is gone":              {auth.CredentialConfig{TokenFile: path + ".gone"}, soon, long, false},
	} {
		if err := os.Chtimes(path, tc.written, tc.written); err != nil {
			t.Fatal(err)
		}
		if got := needsManualRenewal(tc.c, tc.expires); got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestTheKubeconfigsCertificateExpires(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	const day = 24 * time.Hour
	for name, tc := range map[string]struct {
		left, age time.Duration // of the certificate, and of the file
		inline    bool
		want      Verdict
		text      string
	}{
		"it has expired":                 {left: -time.Minute, age: 300 * day, want: Failed, text: "a client certificate, expired "},
		"though it was written just now": {left: -time.Minute, want: Failed, text: "a client certificate, expired "},
		"in the kubeconfig itself":       {left: -time.Minute, inline: true, want: Failed, text: "a client certificate, expired "},
		"it does soon":                   {left: 10 * day, age: 300 * day, want: Warning, text: "a client certificate, expires in 9d"},
		"soon, in an old kubeconfig":     {left: 10 * day, age: 300 * day, inline: true, want: Warning, text: "a client certificate, expires in 9d"},
		"it is rewritten every few days": {left: 10 * day, age: day, want: OK, text: "a client certificate, expires in 9d"},
		"it lasts":                       {left: 40 * day, age: 300 * day, want: OK, text: "a client certificate, expires in 39d"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFolder(t, s)
			certificate, key := s.CA.ClientCertificateUntil(t, time.Now().Add(tc.left), "probe")
			user := "client-certificate: probe.crt, client-key: probe.key"
			if tc.inline {
				encode := base64.StdEncoding.EncodeToString
				user = "client-certificate-data: " + encode(certificate) + ", client-key-data: " + encode(key)
			}
			kubeconfig, err := os.ReadFile(f.path("kubeconfig"))
			if err != nil {
				t.Fatal(err)
			}
			written := time.Now().Add(-tc.age)
			for name, content := range map[string]string{
				"probe.crt": string(certificate), "probe.key": string(key),
				"kubeconfig": strings.ReplaceAll(string(kubeconfig), "token: "+canary, user),
			} {
				if err := os.Chtimes(write(t, f.path(name), content), written, written); err != nil {
					t.Fatal(err)
				}
			}
			cluster := config.DefaultCluster("prod", config.KubeconfigConnection(auth.KubeconfigRef{Path: f.path("kubeconfig")}))
			if got := first(t, examine(t, cluster), "credential"); got.Verdict != tc.want || !strings.Contains(got.Text, tc.text) {
				t.Errorf("%+v, want %s with %q", got, tc.want, tc.text)
			}
		})
	}
}

func TestImpersonationIsTriedAlthoughReviewsAllowIt(t *testing.T) {
	own := fakeapi.Text(201, `{"status":{"userInfo":{"username":"machine"}}}`)
	for want, impersonated := range map[string]http.Handler{
		`as user "alice" arrives as "machine"`: own,
		"--impersonation=legacy":               fakeapi.Text(403, `{"message":"User \"machine\" cannot impersonate resource"}`),
	} {
		s, f := brokered(t, &reviews{})
		s.Handle(whoamiPath, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Impersonate-User") == "" {
				own.ServeHTTP(w, r)
			} else {
				impersonated.ServeHTTP(w, r)
			}
		}))
		if got := first(t, f.examine(), "impersonation"); got.Verdict != Failed || !strings.Contains(got.Text+got.Do, want) {
			t.Errorf("%+v, want a failure with %s", got, want)
		}
	}
}

func TestImpersonationInACredentialsKubeconfigIsTried(t *testing.T) {
	s, f := brokered(t, &reviews{})
	s.Handle(whoamiPath, fakeapi.Text(201, `{"status":{"userInfo":{"username":"machine"}}}`))
	write(t, f.path("viewer"), `{"current-context": "c", "contexts": [{"name": "c", "context": {"user": "u"}}],
		"users": [{"name": "u", "user": {"token": "`+canary+`", "as": "viewer"}}]}`)
	found := f.examine("tokenFile: DIR/token", "kubeconfig: {path: DIR/viewer}", ", impersonate: {user: alice, groups: [dev]}", "")
	if got := first(t, found, "impersonation"); got.Verdict != Failed || !strings.Contains(got.Text, `"viewer" arrives as "machine"`) {
		t.Errorf("%+v", got)
	}
}

func TestACredentialThatIsTakenForAnonymousFails(t *testing.T) {
	s, f := brokered(t, &reviews{})
	s.Handle(whoamiPath, fakeapi.WhoAmI("system:anonymous"))
	if got := first(t, f.examine(), "identity"); got.Verdict != Failed || got.Of != "credential broker" {
		t.Errorf("%+v", got)
	}
}

func TestACertificateIsSentAlthoughTheServerDoesNotNameItsCA(t *testing.T) {
	s, f := brokered(t, &reviews{})
	s.Handle(whoamiPath, fakeapi.WhoAmI("somebody without the certificate"))
	if _, _, err := pki.NewAuthority("another cluster").Issue("bob").Write(f.dir, "bob"); err != nil {
		t.Fatal(err)
	}
	found := f.examine("tokenFile: DIR/token", "clientCertificate: {certFile: DIR/bob.crt, keyFile: DIR/bob.key}")
	if got := first(t, found, "identity"); got.Verdict != Failed {
		t.Errorf("%+v", got)
	}
}

func TestTheImpersonationInAKubeconfigIsTried(t *testing.T) {
	s, f := brokered(t, &reviews{})
	s.Handle(whoamiPath, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := fakeapi.WhoAmI("broker")
		if r.Header.Get("Impersonate-User") == "bob" {
			response = fakeapi.Status(http.StatusForbidden, "Forbidden", `User "broker" cannot impersonate resource "users"`, 0)
		}
		response.ServeHTTP(w, r)
	}))
	write(t, f.path("as"), "current-context: c\ncontexts: [{name: c, context: {user: u}}]\nusers: [{name: u, user: {as: bob, token: "+canary+"}}]")
	found := f.examine("tokenFile: DIR/token", "kubeconfig: {path: DIR/as}")
	if got := first(t, found, "impersonation"); got.Verdict != Warning || !strings.Contains(got.Text, `"bob"`) {
		t.Errorf("%+v", got)
	}
}

func TestAnUnusableCredentialFileIsReportedOnce(t *testing.T) {
	_, f := brokered(t, &reviews{})
	write(t, f.path("empty.token"), "")
	for _, name := range []string{"missing.token", "empty.token"} {
		var got []Finding
		for _, finding := range f.examine("tokenFile: DIR/token", "tokenFile: DIR/"+name) {
			if strings.Contains(finding.Text, name) {
				got = append(got, finding)
			}
		}
		if len(got) != 1 || got[0].Verdict != Failed || !strings.Contains(got[0].Do, "restore") {
			t.Errorf("%s: %+v, want one failure that advises restoring the file", name, got)
		}
	}
}

func TestACredentialThatAGatewayRefusesFails(t *testing.T) {
	refusal := fakeapi.Text(403, `{"Message":"unknown token"}`)
	for _, everywhere := range []bool{true, false} {
		s, f := brokered(t, &reviews{})
		s.Handle(whoamiPath, refusal)
		if everywhere {
			s.Handle("GET /api", refusal)
		}
		if got := short(f.examine()); strings.Contains(got, "failed identity of credential broker") != everywhere {
			t.Errorf("the gateway also refuses /api: %t, and doctor finds:\n%s", everywhere, got)
		}
	}
}
