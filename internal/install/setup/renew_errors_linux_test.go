//go:build slow

package setup

import (
	"encoding/base64"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// wantRenewError renews with a kubeconfig file. It checks the error's text, and that no file has changed.
func (h *host) wantRenewError(t *testing.T, path, context string, want ...string) {
	t.Helper()
	kubeconfig := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(
		&clientcmd.ClientConfigLoadingRules{ExplicitPath: path}, &clientcmd.ConfigOverrides{CurrentContext: context})
	before := h.files(t)
	_, err := Renew(t.Context(), RenewOptions{Config: h.paths().Config, Admin: kubeconfig, Context: context})
	t.Log(err)
	for _, text := range want {
		if !mentions(err, text) {
			t.Errorf("the error lacks %q", text)
		}
	}
	for _, text := range []string{"struct", "canary", "a copy", "--service-account"} { // renew has no such flag
		if mentions(err, text) {
			t.Errorf("the error has %q", text)
		}
	}
	if diff := cmp.Diff(before, h.files(t)); diff != "" {
		t.Errorf("the files have changed:\n%s", diff)
	}
}

func TestRenewExplainsAnUnusableKubeconfig(t *testing.T) {
	withAccount, r := firstHost(t)
	write(t, r.Token, withAccount.issues(Lifetime))
	withOwnCredentials, _ := ownCredentials(t, "ann-canary")
	otherCA := api.Cluster{CertificateAuthorityData: pki.NewAuthority("other").PEM}
	for _, h := range []*host{withAccount, withOwnCredentials} {
		path := h.kubeconfigOf(t, api.AuthInfo{Token: "ann-canary"}, otherCA)
		h.wantRenewError(t, path, "", path, h.api.URL, "rotation", "both the old and the new CA")
		h.wantRenewError(t, path, "typo", path, `no context "typo"`, "--context (the contexts are: c)")
		h.wantRenewError(t, path+"-missing", "", path+"-missing", "cannot read", "--kubeconfig")
		h.wantRenewError(t, h.root, "", h.root, "is a directory", "--kubeconfig")

		valid := string(must(os.ReadFile(path)))
		for _, c := range []struct{ content, want string }{
			{"canary", "not YAML or JSON with a kubeconfig's fields"},
			{"users: [canary", "syntax error near line 1"},
			{"", "has no contexts"},
			{strings.Replace(valid, "current-context: c", "", 1), "no current context"},
		} {
			write(t, path, c.content)
			h.wantRenewError(t, path, "", path, c.want)
		}
	}
}

func TestRenewNamesThePermissionsAfterA403(t *testing.T) {
	forbidden := fakeapi.Text(403, `{"message":"not for ann"}`)
	h, r := firstHost(t)
	path := h.kubeconfigOf(t, api.AuthInfo{Token: "ann-canary"}, api.Cluster{})
	for _, route := range []string{"GET " + account, "POST " + accounts, "POST " + account + "/token"} {
		write(t, r.Token, h.issues(Lifetime))
		h.api.Handle(route, forbidden)
		h.wantRenewError(t, path, "", path, h.api.URL, "not for ann", "serviceaccounts/token in the namespace kube-system")
	}

	h, _ = ownCredentials(t, "ann-canary")
	h.api.Handle("POST /apis/authentication.k8s.io/v1/selfsubjectreviews", forbidden)
	path = h.kubeconfigOf(t, api.AuthInfo{Token: "ann-canary"}, api.Cluster{})
	h.wantRenewError(t, path, "", h.api.URL, "403", "kubectl auth whoami")
}

func TestRenewKeepsTheTokenOfAnotherServiceAccount(t *testing.T) {
	h, r := firstHost(t)
	const claims = `{"sub":"system:serviceaccount:kube-system:ci","kubernetes.io":{"serviceaccount":{"uid":"2"}},"exp":4102444800}`
	file, token := beside(r.Config, "ci job.token"), "e30."+base64.RawURLEncoding.EncodeToString([]byte(claims))+".e30"
	write(t, file, token)
	write(t, r.Token, accountToken("1", Lifetime/2))
	edit(t, r.Config, "\n\npolicies:", "\n- {name: ci, tokenFile: "+file+"}\n\npolicies:")
	want, admin := h.issues(Lifetime), h.kubeconfigOf(t, api.AuthInfo{Token: adminToken}, api.Cluster{})
	h.api.Handle("GET "+accounts+"/ci", fakeapi.Text(500, "{}"), fakeapi.Text(200, `{"metadata":{"uid":"2"}}`))
	h.wantRenewError(t, admin, "", "kube-system/ci: 500")

	w := must(Renew(t.Context(), RenewOptions{Config: r.Config, Admin: kubeconfigAt(admin)})).Warnings
	if files := h.files(t); files[r.Token] != want || files[file] != token {
		t.Error("want only kuberelay's token replaced")
	}
	if !mentions(w, "create token ci --namespace=kube-system") || !mentions(w, "> '"+file+"'") {
		t.Errorf("warnings %q", w)
	}

	h.api.RequireToken(adminToken, want)
	name := h.admin.CurrentContext
	w = must(Renew(t.Context(), RenewOptions{Config: r.Config, Admin: kubeconfigAt(admin), Context: name})).Warnings
	if !mentions(w, file+" is refused by the cluster") || !mentions(w, "--context="+name+" create token") {
		t.Errorf("for a refused token: warnings %q", w)
	}
}

func TestACredentialThatLosesDiscoveryIsWarnedOf(t *testing.T) {
	for _, code := range []int{200, 403} {
		h, r := ownCredentials(t, "ann-canary")
		h.api.Handle("GET /apis/discovery.k8s.io/v1/namespaces/default/endpointslices", fakeapi.Text(code, "{}"))
		must(AddUser(t.Context(), h.withToken(t, "ann", "ann-canary")))
		o := h.withToken(t, "ann", "ann-canary-2")
		o.Replace = true
		replaced := must(AddUser(t.Context(), o))
		renewed := must(Renew(t.Context(), RenewOptions{Config: r.Config, Admin: kubeconfigAt(o.CredentialFrom)}))
		for _, w := range [][]string{replaced.Warnings, renewed.Warnings} {
			if mentions(w, "no discovery") != (code == 403) {
				t.Errorf("after %d: warnings %q", code, w)
			}
		}
	}
}
