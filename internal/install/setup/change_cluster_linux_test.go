package setup

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// twoClusters is an installation to which staging was added, with a token of a service account.
func twoClusters(t *testing.T) (*furtherCluster, AddedCluster) {
	t.Helper()
	f := newFurtherCluster(t)
	r := must(f.add(t))
	write(t, r.Token, accountToken("1", Lifetime))
	return f, r
}

func takeBundle(t *testing.T, from string, to Joined, withConfig bool) Renewed {
	t.Helper()
	return must(Renew(t.Context(), RenewOptions{Config: to.Config, Bundle: bytes.NewReader(newBundle(t, from, to.Host.Name)), WithConfig: withConfig, ForClients: contextPerCluster}))
}

func wantText(t *testing.T, got any, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%v, want %q", got, want)
		}
	}
}

func TestARemovedClusterLeavesOnlyTheRecordOfItsPorts(t *testing.T) {
	f, _ := twoClusters(t)
	second := must(join(t, bundleFor(t, f.Config, "127.0.0.2"), t.TempDir()))
	copied := must(join(t, bundleFor(t, f.Config, "127.0.0.3"), t.TempDir()))
	own := beside(f.Config, "own.token")
	write(t, own, "the operator's")
	edit(t, f.Config, "\npolicies:", "- {name: own, tokenFile: "+own+"}\n"+
		"- {name: minted, serviceAccountToken: {credential: own, cluster: staging, namespace: n, serviceAccount: a}}\n\npolicies:")
	r := must(RemoveCluster(t.Context(), f.ClusterOptions))
	if diff := cmp.Diff(f.first.Configuration.SectionHashes(), must(config.Check(f.Config)).SectionHashes()); diff != "" || *r.Account != (Account{"kube-system", "kuberelay"}) || !filestate.Exists(own) {
		t.Errorf("%+v; the configuration is not as before the cluster was added:\n%s", r, diff)
	}
	wantText(t, r.Warnings, own+" is no longer used")
	wantText(t, takeBundle(t, f.Config, second, false).Warnings, "are kept: "+second.Config)
	write(t, copied.Config, string(must(os.ReadFile(f.Config))))
	for _, h := range []Joined{second, copied} {
		wantText(t, takeBundle(t, f.Config, h, true).Changes, "staging.token is deleted")
	}
	for _, file := range []string{f.Config, second.Config, copied.Config} {
		wantText(t, string(must(os.ReadFile(beside(file, configdir.PortsFile)))), "staging")
		for path, content := range filesIn(t, filepath.Dir(file)) {
			name := filepath.Base(path)
			if strings.Contains(name+content, "staging") && !slices.Contains([]string{configdir.PortsFile, history.File, "config.yaml.before"}, name) {
				t.Errorf("%s is left with:\n%s", path, content)
			}
		}
	}
}

func TestNoClusterGetsThePortOfAnother(t *testing.T) {
	for _, how := range []string{"by the command", "by hand", "by hand, under an earlier release"} {
		t.Run("removed "+how, func(t *testing.T) {
			f := newFurtherCluster(t)
			before := string(must(os.ReadFile(f.Config)))
			port := must(f.add(t)).Listeners[0].Port
			if how == "by the command" {
				must(RemoveCluster(t.Context(), f.ClusterOptions))
			}
			write(t, f.Config, before)
			if strings.HasSuffix(how, "release") {
				os.Remove(beside(f.Config, configdir.PortsFile))
				edit(t, f.first.ClientKubeconfig, "server: staging", fmt.Sprint("server: https://127.0.0.1:", port))
			}
			f.Name, f.Port = "prod-eu", port
			_, err := f.add(t)
			wantText(t, err, "the former cluster staging has it")
			if f.Port = 0; must(f.add(t)).Listeners[0].Port == port {
				t.Errorf("the port %d is given out again", port)
			}
		})
	}
}

func TestAReplacedClusterKeepsAllButItsFiles(t *testing.T) {
	f, added := twoClusters(t)
	second := must(join(t, bundleFor(t, f.Config, "127.0.0.2"), t.TempDir()))
	edit(t, f.Config, `- name: "staging"`, "- servers: [https://127.0.0.1:1]\n  name: staging")
	edit(t, f.Config, `credential: "staging"`, "credential: prod")
	before := f.prod.files(t)
	f.staging, f.Replace = newHost(t), true
	f.Print = f.staging.Print
	r := must(f.add(t))
	wantText(t, r.Warnings, "keeps its servers", "may refuse: prod")
	wantText(t, f.staging.printed, "name: kuberelay:staging:", "name: kuberelay-users:staging:view:")
	for path, content := range f.prod.files(t) {
		if changed := content != before[path]; changed != (path == added.Token || path == added.Kubeconfig) {
			t.Errorf("%s has changed: %t", path, changed)
		}
	}
	takeBundle(t, f.Config, second, true)
	if token := must(os.ReadFile(beside(second.Config, "staging.token"))); string(token) != "new" || r.Former == nil {
		t.Errorf("the second host has the token %q; the former account: %v", token, r.Former)
	}
	wantText(t, string(must(os.ReadFile(beside(second.Config, "staging.kubeconfig")))), f.staging.api.URL)

	write(t, added.Token, accountToken("of the cluster before its rebuild", Lifetime))
	wantText(t, must(f.add(t)).Warnings, "same address and CA")

	f.staging = newHost(t) // the same cluster at another address
	write(t, added.Token, f.staging.issues(Lifetime))
	renewed := must(Renew(t.Context(), RenewOptions{Config: f.Config, Admin: clientcmd.NewDefaultClientConfig(*f.staging.admin, nil)}))
	wantText(t, renewed.Warnings, "clusters add staging --replace")
	if r := must(f.add(t)); r.Former != nil || r.ServiceAccount != "kuberelay" {
		t.Errorf("after a move: %+v", r)
	}
}

func TestARenamedClusterIsReplacedInItsFiles(t *testing.T) {
	f, added := twoClusters(t)
	text := string(must(os.ReadFile(f.Config)))
	text = strings.Replace(text, `- name: "staging"`, "- name: test", 1)
	write(t, f.Config, strings.ReplaceAll(text, `cluster: "staging"`, "cluster: test"))
	f.staging, f.Replace, f.Name = newHost(t), true, "test"
	f.Print = f.staging.Print
	must(f.add(t))
	if server := generatedServer(added.Kubeconfig, "staging", added.Token); server == nil || server.Server != f.staging.api.URL {
		t.Errorf("%s has the server %+v", added.Kubeconfig, server)
	}
	wantText(t, f.staging.printed, "needs on cluster test")
}

func TestARemovalOrReplacementThatIsRefusedChangesNothing(t *testing.T) {
	for want, c := range map[string]struct {
		replace bool
		arrange func(*furtherCluster)
	}{
		"which has prod, staging":             {false, func(f *furtherCluster) { f.Name = "dev" }},
		"has not made: curl, tokens, kubectl": {false, func(f *furtherCluster) { f.Name = "prod" }},
		"prod is the last cluster": {false, func(f *furtherCluster) {
			must(RemoveCluster(t.Context(), f.ClusterOptions))
			f.Name = "prod"
		}},
		"still needs the cluster": {false, func(f *furtherCluster) {
			edit(t, f.Config, `credential: "prod"`, "credential: minted")
			edit(t, f.Config, "\npolicies:", "- {name: minted, serviceAccountToken: {credential: staging, cluster: staging, namespace: n, serviceAccount: a}}\npolicies:")
		}},
		"restore the file":                   {false, func(f *furtherCluster) { write(t, beside(f.Config, configdir.PortsFile), "{") }},
		"config.yaml.renewed":                {false, func(f *furtherCluster) { os.MkdirAll(f.Config+".renewed/in the way", 0o700) }},
		"leave out --replace":                {true, func(f *furtherCluster) { f.Name = "dev" }},
		"already served as the cluster prod": {true, func(f *furtherCluster) { f.staging.admin = f.prod.admin }},
		"kuberelay has not written":          {true, func(f *furtherCluster) { edit(t, beside(f.Config, "staging.kubeconfig"), "tokenFile:", "token:") }},
		"another credential first":           {true, func(f *furtherCluster) { edit(t, f.Config, `credential: "prod"`, "credential: staging") }},
		"no ClusterRole":                     {true, func(f *furtherCluster) { f.ClusterRole = "none" }},
		"cannot request a token":             {true, func(f *furtherCluster) { f.staging.api.Handle("POST "+account+"/token", fakeapi.Text(403, "{}")) }},
		"broken pipe":                        {true, func(f *furtherCluster) { f.Print = func([]byte) error { return errors.New("broken pipe") } }},
		"staging.token.renewed":              {true, func(f *furtherCluster) { os.MkdirAll(beside(f.Config, "staging.token.renewed/in the way"), 0o700) }},
	} {
		f, _ := twoClusters(t)
		f.staging, f.Replace = newHost(t), c.replace
		c.arrange(f)
		before := f.prod.files(t)
		var err error
		if c.replace {
			_, err = f.add(t)
		} else {
			_, err = RemoveCluster(t.Context(), f.ClusterOptions)
		}
		wantText(t, err, want)
		left := len(f.staging.api.Requests("POST "+accounts)) - len(f.staging.api.Requests("DELETE "+account))
		if diff := cmp.Diff(before, f.prod.files(t)); diff != "" || left > 0 {
			t.Errorf("%s: %d service accounts are left; changes:\n%s", want, left, diff)
		}
	}
}

func TestRenewalRefusesAClusterWithANewAuthority(t *testing.T) {
	h, first := firstHost(t)
	write(t, first.Token, accountToken("of the earlier cluster", Lifetime))
	k := must(clientcmd.LoadFromFile(first.Kubeconfig))
	k.Clusters["prod"].CertificateAuthorityData = must(authority.New()).Pair().Certificate
	write(t, first.Kubeconfig, string(must(clientcmd.Write(*k))))
	before := h.files(t)
	_, err := Renew(t.Context(), RenewOptions{Config: first.Config, Admin: h.Admin})
	if wantText(t, err, "clusters add NAME --replace"); !cmp.Equal(before, h.files(t)) {
		t.Error("files have changed")
	}
}

func TestRenewalUsesTheNamesThatAHostHasNow(t *testing.T) {
	for _, newCA := range []bool{false, true} {
		_, first := firstHost(t)
		write(t, first.HostFile, "{name: renamed.example.org, address: 127.0.0.9}")
		edit(t, first.Config, "- name: kubectl\n", "- name: kubectl\n  hosts: [all.example.org]\n")
		must(Renew(t.Context(), RenewOptions{Config: first.Config, NewAuthority: newCA}))
		leaf := func(path string) *x509.Certificate { return must(authority.ReadChain(path))[0] }
		for _, name := range []string{first.Host.Name, "renamed.example.org", "127.0.0.9", "all.example.org"} {
			if err := leaf(first.Certificate).VerifyHostname(name); err != nil {
				t.Error(err)
			}
		}
		wantText(t, leaf(first.RelayCertificate).URIs, "[kuberelay:relay:renamed.example.org]")
	}
}

func TestABundleSaysWhichAddressAndNamesItLeaves(t *testing.T) {
	_, first := firstHost(t)
	second := must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))
	edit(t, second.Config, "- name: kubectl\n", "- name: kubectl\n  hosts: [all.example.org]\n")
	edit(t, first.HostFile, second.Host.Address, "127.0.0.9")
	_, added, _ := add(t, AddOptions{Config: first.Config, Name: "bastion-2", Replace: true})
	wantText(t, added.Warnings, "add --address="+second.Host.Address)
	wantText(t, takeBundle(t, first.Config, second, false).Warnings, "is for the address 127.0.0.9", "not valid for the name all.example.org")
}

func TestInitPointsFromHalfABackupToTheWholeOne(t *testing.T) {
	h, first := firstHost(t)
	if !filestate.Exists(first.State) {
		t.Error("there is no state file to back up")
	}
	os.Remove(first.Config)
	before := h.files(t)
	_, err := h.run(t)
	if wantText(t, err, "restore its whole backup"); !cmp.Equal(before, h.files(t)) {
		t.Error("files have changed")
	}
}
