package config

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

func TestProblemsThatKeepServeFromStarting(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c := Configuration{StateFile: file}
	c.Audit.File, c.Admin.ControlSocket, c.Admin.Address = file, filepath.Join(dir, "none", "s"), "127.0.0.1:9801"
	c.Recording.Directory = file
	for _, address := range []string{"systemd:api", "unix:@api", "unix://" + file, "192.0.2.1:8443", "127.0.0.1:8001", "reported before"} {
		c.Listeners = append(c.Listeners, Listener{Address: address})
	}
	var p problems
	p.add("listeners[5].address", os.ErrInvalid)
	c.checkStart(&p)
	var got []string
	for _, problem := range p[1:] {
		got = append(got, problem.Path)
	}
	if want := "stateFile recording.directory admin.controlSocket listeners[2].address listeners[3].address"; strings.Join(got, " ") != want {
		t.Errorf("problems:\n%v\nwant those of %s", strictyaml.Problems(p), want)
	}
}

func TestDirectoriesThatSystemdWillCreateAreAccepted(t *testing.T) {
	defer func(path string) { packagedUnit = path }(packagedUnit)
	const log = "/var/log/kuberelay/not-started-yet/audit.jsonl"
	if packagedUnit = t.TempDir(); appendable(log) != nil || appendable("/var/log/kuberelay-typo/audit.jsonl") == nil {
		t.Errorf("with the package: %v", appendable(log))
	}
	if packagedUnit += "/none"; appendable(log) == nil {
		t.Error("without the package, a missing directory is accepted")
	}
}

func TestAKubeconfigMustNotLeadOnlyToItsOwnListener(t *testing.T) {
	for name, c := range map[string]struct {
		server, proxy, address, cluster string
		others                          []string
		loop                            bool
	}{
		"the same address":       {"http://127.0.0.1:8001", "", "127.0.0.1:8001", "prod", nil, true},
		"a name, all addresses":  {"https://localhost", "", "0.0.0.0:443", "prod", nil, true},
		"the egress proxy":       {"https://192.0.2.1:6443", "http://127.0.0.1:8001", "127.0.0.1:8001", "prod", nil, true},
		"another port":           {"https://127.0.0.1:6443", "", "127.0.0.1:8001", "prod", nil, false},
		"another host":           {"https://192.0.2.1:6443", "", "0.0.0.0:6443", "prod", nil, false},
		"another local address":  {"https://127.0.0.2:6443", "", "127.0.0.1:6443", "prod", nil, false},
		"another cluster's":      {"http://127.0.0.1:8001", "", "127.0.0.1:8001", "dev", nil, false},
		"there is a real server": {"https://127.0.0.1:8001", "", "127.0.0.1:8001", "prod", []string{"https://192.0.2.1:6443"}, false},
	} {
		cluster := DefaultCluster("prod", Connection{Load: func() (*rest.Config, error) {
			return &rest.Config{Host: c.server, Proxy: func(*http.Request) (*url.URL, error) {
				if c.proxy == "" {
					return nil, nil
				}
				return url.Parse(c.proxy)
			}}, nil
		}})
		cluster.Servers = c.others
		cfg := Configuration{Clusters: []Cluster{cluster}, Listeners: []Listener{DefaultListener("l", c.address, c.cluster)}}
		var p problems
		cfg.checkStart(&p)
		if w := cfg.LoopWarnings(); (len(w) == 1) != (c.loop || c.others != nil) {
			t.Errorf("%s: warnings: %q", name, w)
		}
		if c.loop != (len(p) > 0) || c.loop && (p[0].Path != "clusters[0].kubeconfig" || !strings.Contains(p[0].Error(), `leads to kuberelay's own listener "l"`)) {
			t.Errorf("%s: problems: %v", name, p)
		}
	}
}
