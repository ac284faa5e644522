package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// A file that is too large is refused by name, also where client-go would read it.
func TestOversizedFiles(t *testing.T) {
	dir := t.TempDir()
	count := 0
	file := func(format string, args ...any) string {
		count++
		path := filepath.Join(dir, fmt.Sprint(count))
		write(t, path, fmt.Sprintf(format, args...))
		return path
	}
	image := filepath.Join(dir, "disk.img")
	write(t, image, "")
	if err := os.Truncate(image, int64(bounded.File)+1); err != nil {
		t.Fatal(err)
	}
	kubeconfig := func(cluster, user string) string {
		return file(`{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
clusters: [{name: c, cluster: {server: "https://127.0.0.1:1", %s}}], users: [{name: u, user: {%s}}]}`, cluster, user)
	}
	check := func(kubeconfig, listener, more string) []string {
		return []string{"check", "--config", file(`{apiVersion: kuberelay/v1alpha1, kind: Configuration,
clusters: [{name: c, kubeconfig: {path: %s}}], listeners: [{name: l, address: "127.0.0.1:0", cluster: c, %s}], %s}`, kubeconfig, listener, more)}
	}
	good := kubeconfig("", "token: t")
	cert, key, err := pki.NewAuthority("ca").Write(dir, "ca")
	if err != nil {
		t.Fatal(err)
	}
	withTLS := func(cert, key, ca, crl string) []string {
		return check(good, fmt.Sprintf("tls: {certFile: %s, keyFile: %s, clientCAFile: %s, clientCRLFile: %q}", cert, key, ca, crl), "")
	}
	commands := map[string][]string{
		"configuration": {"check", "--config", image},
		"certFile":      withTLS(image, key, cert, ""),
		"keyFile":       withTLS(cert, image, cert, ""),
		"clientCAFile":  withTLS(cert, key, image, ""),
		"clientCRLFile": withTLS(cert, key, cert, image),
		"stateFile":     check(good, "", "stateFile: "+image),
		"urlFile":       check(good, "", "webhook: {urlFile: "+image+"}"),
		"kuberc": {"proxy", "--port=0", "--kuberc", image, "--kubeconfig",
			kubeconfig("", "exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: missing}")},
		"rules":  {"run", "--kubeconfig", good, "--rules", image, "--", "true"},
		"bundle": {"join", "--dir", t.TempDir(), image},
	}
	for name, path := range map[string]string{
		"kubeconfig":            image,
		"certificate-authority": kubeconfig("certificate-authority: "+image, "token: t"),
		"client-certificate":    kubeconfig("", "client-certificate: "+image+", client-key: "+key),
		"client-key":            kubeconfig("", "client-certificate: "+cert+", client-key: "+image),
		"tokenFile":             kubeconfig("", "tokenFile: "+image),
	} {
		commands[name+" of check"] = check(path, "", "")
		commands[name+" of proxy"] = []string{"proxy", "--port=0", "--kubeconfig", path}
		commands[name+" of init"] = []string{"init", "--own-credentials", "--dir", t.TempDir(), "--kubeconfig", path}
	}
	for name, args := range commands {
		t.Run(name, func(t *testing.T) {
			r := run(t, "kuberelay", args...)
			output := r.stdout + r.stderr
			if r.code != command.ExitFailure || !strings.Contains(output, "/disk.img: is larger than") {
				t.Errorf("exit code %d: %.400s", r.code, output)
			}
		})
	}
}
