package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/gossip"
)

const withHostFile = `apiVersion: kuberelay/v1alpha1
kind: Configuration
hostFile: /etc/kuberelay-missing/host.yaml
clusters: [{name: prod, kubeconfig: {path: /etc/kuberelay/prod.kubeconfig}}]
listeners:
- {name: l, address: "{address}:8443", advertiseURL: "https://{host}:8443", hosts: ["{host}"], mode: shared, cluster: prod, identify: [bearer], tls: {certFile: /c, keyFile: /k}}
gossip: {bindAddress: "{address}:8946", secretKeyFiles: [/etc/kuberelay/gossip.key]}
`

// parseOnHost parses a configuration that has a host file beside it.
func parseOnHost(t *testing.T, text, host string) (*Configuration, error) {
	t.Helper()
	dir := t.TempDir()
	if host != "" {
		write(t, filepath.Join(dir, "host.yaml"), host)
	}
	return Parse([]byte(text), filepath.Join(dir, "config.yaml"))
}

func TestOneConfigurationIsRightOnEveryHost(t *testing.T) {
	hashes := make(map[string]bool)
	for host, want := range map[string]string{
		`{name: a.example.org, address: 10.0.0.1, peers: [{name: b, address: "fd00::2"}]}`:             "10.0.0.1:8443 https://a.example.org:8443 [a.example.org] a.example.org [[fd00::2]:8946] /etc/kuberelay/prod.kubeconfig",
		`{name: "fd00::2", address: "fd00::2"}`:                                                        "[fd00::2]:8443 https://[fd00::2]:8443 [fd00::2] fd00--2 [] /etc/kuberelay/prod.kubeconfig",
		`{name: c, address: 10.0.0.3, nodeName: old, directories: [{from: /etc/kuberelay, to: /srv}]}`: "10.0.0.3:8443 https://c:8443 [c] old [] /srv/prod.kubeconfig",
	} {
		c, err := parseOnHost(t, withHostFile, host)
		if err != nil {
			t.Fatalf("%s: %v", host, err)
		}
		l := c.Listeners[0]
		if got := fmt.Sprint(l.Address, " ", l.AdvertiseURL, " ", l.Hosts, " ", c.Gossip.NodeName, " ", c.Gossip.Peers, " ", c.Clusters[0].Kubeconfig.Path); got != want {
			t.Errorf("%s:\n got %s\nwant %s", host, got, want)
		}
		hashes[c.Hash()] = true
	}
	if len(hashes) != 1 {
		t.Errorf("the hosts have the hashes %v", hashes)
	}
}

func TestAHostFileThatIsWrong(t *testing.T) {
	for host, want := range map[string]string{
		"":                                    "kuberelay join write it",
		"name: a\naddr: 10.0.0.1":             "host.yaml:2",
		"name: a\naddress: a.example.org":     "want an IP address",
		`{name: "a\", x", address: 10.0.0.1}`: "want a DNS name or an IP address",
		"{name: a, address: 10.0.0.1, peers: [{name: b}]}":                    "peers[0].address",
		"{name: a, address: 10.0.0.1, directories: [{from: /a, to: '/b #'}]}": "want absolute paths",
	} {
		if _, err := parseOnHost(t, withHostFile, host); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", host, err, want)
		}
	}
}

func TestAHostFileThatOthersMayWriteIsRefused(t *testing.T) {
	dir := t.TempDir()
	file, hostFile := filepath.Join(dir, "config.yaml"), filepath.Join(dir, "host.yaml")
	write(t, file, withHostFile)
	write(t, hostFile, "{name: a, address: 10.0.0.1}")
	if err := os.Chmod(hostFile, 0o666); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(file); err == nil || !strings.Contains(err.Error(), "chmod go-w "+hostFile) {
		t.Errorf("got %v", err)
	}
	if h, err := ReadHost(hostFile, "elsewhere/config.yaml"); err != nil || h.Name != "a" {
		t.Errorf("without the checks of files: %+v, %v", h, err)
	}
}

func TestHostsWithAHostFileCompareEverySection(t *testing.T) {
	shared, err := ParseShared([]byte(withHostFile), "config.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"\ufeff# a comment\r\n" + withHostFile:             "[]",
		strings.Replace(withHostFile, "/c,", "/other,", 1): "[listeners]",
		withHostFile + "audit: {file: /a}\nstateFile: /s":  "[audit stateFile]",
	} {
		c, err := parseOnHost(t, text, "{name: b, address: 10.0.0.2, peers: [{name: a, address: 10.0.0.1}], directories: [{from: /etc/kuberelay, to: /srv}]}")
		if err != nil {
			t.Fatal(err)
		}
		got := gossip.Configuration{Sections: c.SectionHashes()}.Differing(gossip.Configuration{Sections: shared.SectionHashes()})
		if fmt.Sprint(got) != want || c.Hash() != shared.Hash() { // Hash covers only the sections that all hosts compare
			t.Errorf("%s\ndiffers in %v, want %s; hashes %s and %s", text, got, want, c.Hash(), shared.Hash())
		}
	}
	if _, err := ParseShared([]byte(withHostFile+"listener: []"), "config.yaml"); err == nil {
		t.Error("a copy with an unknown field is accepted")
	}
}
