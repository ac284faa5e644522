package connection

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// connectionWith returns a connection with the flags.
func connectionWith(t *testing.T, flags ...string) *Flags {
	t.Helper()
	c := new(Flags)
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	c.AddFlags(fs, fs)
	if err := fs.Parse(flags); err != nil {
		t.Fatal(err)
	}
	return c
}

const twoContexts = `clusters: [{name: prod, cluster: {server: "https://prod.test"}}, {name: blank, cluster: {}}, {name: local, cluster: {server: "http://localhost:8080"}}]
contexts: [{name: prod, context: {cluster: prod}}, {name: typo, context: {cluster: prdo}}]
`

func TestAKubeconfigWithoutAServerIsBlamedForLocalhost(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	for name, tc := range map[string]struct{ text, flag, want string }{
		"an empty file":           {"", "", file + " is missing or has no contexts"},
		"no current context":      {twoContexts, "", "has no current context: choose one with --context (the contexts are: prod"},
		"a misspelled cluster":    {twoContexts + "current-context: typo", "", `has no cluster "prdo", which its context "typo" names`},
		"the same by --context":   {twoContexts, "--context=typo", `has no cluster "prdo"`},
		"a cluster without a URL": {twoContexts, "--cluster=blank", `has no server for the cluster "blank"`},
		"localhost on purpose":    {twoContexts, "--cluster=local", ""},
		"a server":                {twoContexts, "--context=prod", ""},
		"a server by its flag":    {"", "--server=http://localhost:8080", ""},
	} {
		write(t, file, tc.text)
		c := connectionWith(t, "--kubeconfig="+file, tc.flag)
		if _, err := c.Load(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := c.Fallback(); !strings.Contains(got, tc.want) || strings.HasSuffix(got, "; using localhost:8080") != (tc.want != "") {
			t.Errorf("%s: the warning is %q, want %q", name, got, tc.want)
		}
	}
}

func TestAFollowedKubeconfigDoesNotMoveToLocalhost(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	c := connectionWith(t, "--kubeconfig="+file)
	c.follows = true
	write(t, file, twoContexts+"current-context: prod")
	if _, err := c.Load(); err != nil {
		t.Fatal(err)
	}
	for current, want := range map[string]string{"typo": "has no cluster with a server", `""`: "has no current context"} {
		write(t, file, twoContexts+"current-context: "+current)
		if _, err := c.Load(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with the context %s: %v, want %q", current, err, want)
		}
	}
}

// inPod decides like client-go whether to use a pod's service account, but needs none of its files.
type inPod struct {
	kubeconfigReader
	loader clientcmd.ClientConfigLoader
}

func (p inPod) ClientConfig() (*rest.Config, error) {
	loaded, err := p.kubeconfigReader.ClientConfig()
	if err == nil && p.loader.IsDefaultConfig(loaded) {
		return &rest.Config{Host: "https://10.96.0.1:443", BearerToken: "of-the-pod"}, nil
	}
	return loaded, err
}

func runInPod(t *testing.T) {
	t.Setenv("KUBECONFIG", "")
	original := newClientConfig
	t.Cleanup(func() { newClientConfig = original })
	newClientConfig = func(l clientcmd.ClientConfigLoader, o *clientcmd.ConfigOverrides) clientcmd.ClientConfig {
		return inPod{original(l, o), l}
	}
}

func TestThePodsClusterDoesNotReplaceAnUnusableKubeconfig(t *testing.T) {
	runInPod(t)
	file := filepath.Join(t.TempDir(), "config")
	for name, tc := range map[string]struct {
		text, files string
		refused     bool
	}{
		"no current context":       {twoContexts, file, true},
		"a misspelled cluster":     {twoContexts + "current-context: typo", file, true},
		"a context without a list": {"contexts: [{name: a, context: {cluster: prod}}]\ncurrent-context: a", file, true},
		"a missing file":           {"", file + "-missing", true},
		"one of two is missing":    {"", file + string(filepath.ListSeparator) + file + "-missing", true},
		"an empty file":            {"", file, false},
		"only a namespace":         {"contexts: [{name: a, context: {namespace: team}}]\ncurrent-context: a", file, false},
	} {
		write(t, file, tc.text)
		t.Setenv("KUBECONFIG", tc.files)
		r, err := connectionWith(t, "--as=deployer").Load()
		if tc.refused != strings.Contains(fmt.Sprint(err), file) || !tc.refused && (err != nil || r.BearerToken != "of-the-pod") {
			t.Errorf("%s: %v, %v", name, r, err)
		}
		follower := connectionWith(t, "--as=deployer")
		follower.follows = true
		if r, err := follower.Load(); err != nil || tc.refused != (r.BearerToken == "") {
			t.Errorf("%s, with --follow-kubeconfig: %v, %v", name, r, err)
		}
	}
}

func TestRequestFlagsDoNotHideTheNamespace(t *testing.T) {
	t.Setenv("KUBECONFIG", "")
	for _, flag := range []string{"--disable-compression", "--proxy-url=http://egress.test"} {
		if _, current, err := connectionWith(t, flag).CurrentContext(); err != nil || current.Namespace != "default" {
			t.Errorf("%s: the namespace is %q: %v", flag, current.Namespace, err)
		}
	}
}

func TestRequestFlagsCompleteAKubeconfig(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	for name, tc := range map[string]struct{ cluster, user, flag string }{
		"groups without a user": {"", "as-groups: [admins]", "--as=ann"},
		"a UID without a user":  {"", "as-uid: a1", "--as=ann"},
		"extras without a user": {"", "as-user-extra: {reason: [test]}", "--as=ann"},
		"an invalid proxy":      {"proxy-url: ftp://egress.test", "", "--proxy-url=http://egress.test"},
	} {
		write(t, file, fmt.Sprintf(`clusters: [{name: a, cluster: {server: "https://prod.test", %s}}]
users: [{name: a, user: {%s}}]
contexts: [{name: a, context: {cluster: a, user: a, namespace: shop}}]
current-context: a`, tc.cluster, tc.user))
		_, current, err := connectionWith(t, "--kubeconfig="+file, tc.flag).CurrentContext()
		if err != nil || current.Namespace != "shop" {
			t.Errorf("%s: the namespace is %q: %v", name, current.Namespace, err)
		}
		if _, _, err := connectionWith(t, "--kubeconfig="+file).CurrentContext(); err == nil {
			t.Errorf("%s: no error without the flag", name)
		}
	}
}

func TestFlagsKeepAPodsServiceAccount(t *testing.T) {
	runInPod(t)
	for flags, applied := range map[string]func(*rest.Config) bool{
		"--disable-compression": func(r *rest.Config) bool { return r.DisableCompression },
		"--request-timeout=5s":  func(r *rest.Config) bool { return r.Timeout == 0 },
		"--proxy-url=http://egress.test": func(r *rest.Config) bool {
			via, _ := r.Proxy(new(http.Request))
			return via.Host == "egress.test"
		},
		"--as=ann --as-uid=7 --as-group=dev --as-user-extra=a=b": func(r *rest.Config) bool {
			as := r.Impersonate
			return as.UserName == "ann" && as.UID == "7" && len(as.Groups) == 1 && len(as.Extra) == 1
		},
	} {
		c := connectionWith(t, strings.Fields(flags)...)
		if r, err := c.Load(); err != nil || r.BearerToken != "of-the-pod" || !applied(r) || c.Fallback() != "" {
			t.Errorf("%s: %v, %v, with the warning %q", flags, r, err, c.Fallback())
		}
	}
	if r, err := connectionWith(t, "--server=https://other.test", "--disable-compression").Load(); err != nil || r.BearerToken != "" {
		t.Errorf("another server gets the pod's token (%v)", err)
	}
	c := connectionWith(t, "--disable-compression")
	c.PromoteServer([]string{"https://other.test"})
	if r, err := c.Load(); err != nil || r.Host != "https://other.test" || r.BearerToken != "" {
		t.Errorf("with --servers: %v, %v", r, err)
	}
	file := filepath.Join(t.TempDir(), "config")
	c = connectionWith(t, "--disable-compression", "--kubeconfig="+file)
	c.follows = true
	for _, current := range []string{"prod", `""`} {
		write(t, file, twoContexts+"current-context: "+current)
		if r, err := c.Load(); (err == nil) != (current == "prod") {
			t.Errorf("a followed kubeconfig with the context %s: %v, %v", current, r, err)
		}
	}
}
