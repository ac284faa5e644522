package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
)

// twoClusters writes a configuration of prod and staging, whose listeners take certificates.
func twoClusters(t *testing.T, listeners ...string) (path string) {
	t.Helper()
	text := `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /nonexistent/prod}}, {name: staging, kubeconfig: {path: /nonexistent/staging}}]
listeners:
`
	for _, l := range listeners {
		text += "- {" + l + ", mode: shared, identify: [certificate], tls: {certFile: /nonexistent/c, keyFile: /nonexistent/k, clientCAFile: /nonexistent/ca}}\n"
	}
	path = filepath.Join(t.TempDir(), "config.yaml")
	write(t, path, text)
	return path
}

func TestAContextReachesItsClusterOrIsWarnedOf(t *testing.T) {
	const (
		team    = `name: team, address: "10.0.0.1:8443", cluster: prod`
		own     = `name: own, address: "10.0.0.1:8444", cluster: staging`
		neutral = `address: "10.0.0.1:8445", name: `
	)
	for name, c := range map[string]struct {
		listeners     []string
		flag          string
		prod, staging string
		warning       string
	}{
		"a listener for each":       {[]string{team, neutral + "any", own}, "", "10.0.0.1:8443", "10.0.0.1:8444", ""},
		"one without a cluster":     {[]string{neutral + "team"}, "", "10.0.0.1:8445", "10.0.0.1:8445", ""},
		"another without a cluster": {[]string{team, neutral + "any"}, "", "10.0.0.1:8443", "10.0.0.1:8445", ""},
		"only a path":               {[]string{team}, "", "10.0.0.1:8443", "10.0.0.1:8443", "then act on cluster prod"},
		"another name for the host": {[]string{team, own}, "--server=relay:8443", "relay:8443", "relay:8444", ""},
		"a port that is translated": {[]string{team, own}, "--server=relay:8444", "relay:8444", "relay:8444", "--listener=own --server=HOST:PORT --cluster=staging"},
		"a name for all hosts":      {[]string{team + ", sharedName: k8s", own + ", sharedName: k8s"}, "", "k8s:8443", "k8s:8444", ""},
		"one listener lacks it":     {[]string{team + ", sharedName: k8s", own}, "", "k8s:8443", "k8s:8443", "then act on cluster prod"},
		"an ingress":                {[]string{neutral + `team, sharedName: "k8s:443"`, own + ", sharedName: k8s"}, "", "k8s:443", "k8s:443", ""},
		"loopback, behind a router": {
			[]string{`name: team, address: ":8443", cluster: prod, advertiseURL: "https://h"`, `name: own, address: ":8444", cluster: staging, advertiseURL: "https://h:444"`},
			"--server=127.0.0.1:8443", "127.0.0.1:8443", "127.0.0.1:8444", "",
		},
		"listeners that are announced": {[]string{team + `, advertiseURL: "https://h"`, own + `, advertiseURL: "https://h:444"`}, "", "h", "h:444", ""},
	} {
		t.Run(name, func(t *testing.T) {
			k, r := kubeconfigOf(t, twoClusters(t, c.listeners...), strings.Fields("--listener=team --client-certificate=/c --client-key=/k "+c.flag)...)
			if d := cmp.Diff(map[string]string{"*prod": "https://" + c.prod + "/clusters/prod /c/k", "staging": "https://" + c.staging + "/clusters/staging /c/k"}, summary(k)); d != "" {
				t.Error(d)
			}
			if strings.Contains(r.stderr, "warning: ") != (c.warning != "") || !strings.Contains(r.stderr, c.warning) {
				t.Errorf("standard error %q, want the warning %q", r.stderr, c.warning)
			}
		})
	}
}

func TestKubeconfigsOfTwoServicesFitSideBySide(t *testing.T) {
	var files []string
	for _, service := range []struct{ host, flags string }{
		{"10.0.0.1", "--cluster=prod"}, {"10.0.0.2", "--cluster=staging"}, {"10.0.0.3", "--context-prefix=lab-"},
	} {
		_, r := kubeconfigOf(t, twoClusters(t, `name: team, address: "`+service.host+`:8443"`), "--listener=team", "--client-certificate=/"+service.host, "--client-key=/k", service.flags)
		files = append(files, filepath.Join(t.TempDir(), "kubeconfig"))
		write(t, files[len(files)-1], r.stdout)
	}
	merged, err := (&clientcmd.ClientConfigLoadingRules{Precedence: files}).Load()
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(map[string]string{
		"*prod":       "https://10.0.0.1:8443/clusters/prod /10.0.0.1/k",
		"staging":     "https://10.0.0.2:8443/clusters/staging /10.0.0.2/k",
		"lab-prod":    "https://10.0.0.3:8443/clusters/prod /10.0.0.3/k",
		"lab-staging": "https://10.0.0.3:8443/clusters/staging /10.0.0.3/k",
	}, summary(merged)); d != "" {
		t.Error(d)
	}
	if r := run(t, "kuberelay", "kubeconfig", "--listener=team", "--context-prefix=a b"); r.code != 2 || !strings.Contains(r.stderr, "without spaces") {
		t.Errorf("a prefix with a space: %+v", r)
	}
}
