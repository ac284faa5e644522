package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWhatKeepsServeFromStarting(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c := Configuration{StateFile: file}
	c.Audit.File, c.Admin.ControlSocket, c.Admin.Address = file, filepath.Join(dir, "none", "s"), "127.0.0.1:9801"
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
	if want := "stateFile admin.controlSocket listeners[2].address listeners[3].address"; strings.Join(got, " ") != want {
		t.Errorf("problems:\n%v\nwant those of %s", Problems(p), want)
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
