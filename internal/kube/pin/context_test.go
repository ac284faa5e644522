package pin

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

const twoContexts = `{apiVersion: v1, kind: Config, current-context: staging,
contexts: [{name: staging, context: {cluster: s, user: su}}, {name: prod, context: {cluster: p, user: pu}}],
clusters: [{name: s, cluster: {server: "https://staging.invalid"}}, {name: p, cluster: {server: "https://prod.invalid"}}],
users: [{name: su, user: {token: s1}}, {name: pu, user: {token: p1}}]}`

func TestChangedContext(t *testing.T) {
	const stays, leads = "current context has changed", "no longer leads"
	for name, tc := range map[string]struct {
		flags   clientcmd.ConfigOverrides
		replace []string // pairs, in the file
		want    string   // the server and the token, or a part of the error
		line    string   // a part of the only line in the log
	}{
		"use-context": {
			replace: []string{"current-context: staging", "current-context: prod", "s1", "s2"}, want: "https://staging.invalid s2", line: stays,
		},
		"use-context, with --context": {
			flags:   clientcmd.ConfigOverrides{CurrentContext: "staging"},
			replace: []string{"current-context: staging", "current-context: prod"}, want: "https://staging.invalid s1",
		},
		"use-context, with --server": {
			flags:   clientcmd.ConfigOverrides{ClusterInfo: api.Cluster{Server: "https://tunnel.invalid"}},
			replace: []string{"current-context: staging", "current-context: prod"}, want: "https://tunnel.invalid s1", line: stays,
		},
		"rename-context": {
			replace: []string{": staging", ": renamed", "s1", "s2"}, want: "https://staging.invalid s2", line: stays,
		},
		"a file with other names": {
			replace: []string{": staging", ": other", ": su", ": ou"}, want: `no longer has the context "staging"`, line: leads,
		},
		"another cluster's file, with --server": {
			flags:   clientcmd.ConfigOverrides{ClusterInfo: api.Cluster{Server: "https://tunnel.invalid"}},
			replace: []string{"staging.invalid", "other.invalid", "s1", "o1"}, want: "that a flag replaces", line: leads,
		},
		"another cluster's file, with --insecure-skip-tls-verify": {
			flags:   clientcmd.ConfigOverrides{ClusterInfo: api.Cluster{InsecureSkipTLSVerify: true}},
			replace: []string{`staging.invalid"`, `staging.invalid", certificate-authority-data: b3RoZXI=`, "s1", "o1"}, want: "that a flag replaces", line: leads,
		},
		"a file that cannot be parsed": {replace: []string{"users: [", "users: {"}, want: "error loading config file"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "kubeconfig")
			core, logs := observer.New(zap.InfoLevel)
			var kept Context
			kept.LogTo(zap.New(core))
			cluster := NewCluster(Options{Log: zap.New(core), UID: func() string { return "" }, Load: func() (*rest.Config, error) {
				loader := kept.Loader(&clientcmd.ClientConfigLoadingRules{ExplicitPath: file}, &tc.flags)
				return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(loader, &tc.flags).ClientConfig()
			}})
			os.WriteFile(file, []byte(twoContexts), 0o600)
			if _, err := cluster.Load(t.Context()); err != nil {
				t.Fatal(err)
			}
			os.WriteFile(file, []byte(strings.NewReplacer(tc.replace...).Replace(twoContexts)), 0o600)
			for range 3 {
				config, err := cluster.Load(t.Context())
				got := fmt.Sprint(err)
				if err == nil {
					got = config.Host + " " + config.BearerToken
				}
				if !strings.Contains(got, tc.want) {
					t.Fatalf("got %q, want %q", got, tc.want)
				}
			}
			if n := min(len(tc.line), 1); logs.Len() != n || logs.FilterMessageSnippet(tc.line).Len() != n {
				t.Errorf("log %+v, want %d lines with %q", logs.All(), n, tc.line)
			}
		})
	}
}

func TestTheTokenFilesOfAnotherKubeconfigAreWithheld(t *testing.T) {
	file := filepath.Join(t.TempDir(), "kubeconfig")
	loader := new(Context).Loader(&clientcmd.ClientConfigLoadingRules{ExplicitPath: file}, &clientcmd.ConfigOverrides{})
	os.WriteFile(file, []byte(twoContexts), 0o600)
	if _, err := loader.Load(); err != nil {
		t.Fatal(err)
	}
	os.WriteFile(file, []byte(`{apiVersion: v1, kind: Config, users: [{name: other, user: {tokenFile: /run/token}}]}`), 0o600)
	_, err := loader.Load()
	if e, ok := errors.AsType[*elsewhereError](err); !ok || !e.Withholds("/run/token") || e.Withholds("/run/ours") {
		t.Errorf("%#v, want only /run/token withheld", err)
	}
}
