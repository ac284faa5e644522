package configdir

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

func TestOpenExcludesOtherCommandsUnlessItFails(t *testing.T) {
	failFast, cancel := context.WithCancel(t.Context())
	cancel()
	in := newInstallation(t)
	if _, err := Open(failFast, in.path("missing.yaml")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without the file: %v", err)
	}
	d := in.open(MainConfig)
	if _, err := Open(failFast, d.ConfigPath); !errors.Is(err, ErrBusy) {
		t.Errorf("a second command gets %v", err)
	}
	if owner := d.Change.Owner; owner == nil || owner.UID != os.Geteuid() {
		t.Errorf("new secrets belong to %v", owner)
	}
}

func TestAChangeOverwritesNoEdit(t *testing.T) {
	for _, edited := range []string{"", MainConfig, "prod.token"} {
		in := newInstallation(t)
		d := in.open(MainConfig)
		NoteCreator(d.ConfigPath, operator.Current())
		if edited != "" {
			in.write(edited, "edited")
		}
		err := d.Change.Replace([]filechange.Replacement{
			{Path: in.path("prod.token"), Content: []byte("new")},
			{Path: d.ConfigPath, Content: []byte("new")},
		})
		if replaced := string(filestate.Content(d.ConfigPath)) == "new"; replaced != (edited == "") || replaced != (err == nil) {
			t.Errorf("after an edit of %q: replaced: %t, %v", edited, replaced, err)
		}
	}
}

func TestTheFilesOfAConfiguration(t *testing.T) {
	in := newInstallation(t)
	in.write(PortsFile, "{}")
	cfg := in.open(MainConfig).Old
	const shared = "job.ca job.kubeconfig job.token pair.crt pair.key prod.ca prod.kubeconfig prod.token"
	for name, c := range map[string]struct {
		paths []string
		want  string
	}{
		"shared":    {SharedFiles(cfg), shared},
		"bundled":   {BundledPaths(in.dir, cfg), "authority.crt " + strings.Replace(shared, "prod.ca", "ports.json prod.ca", 1)},
		"CAs":       {CAFiles(cfg), "job.ca"},
		"tokens":    {TokenFiles(cfg), "prod.token"},
		"routine":   {slices.Collect(maps.Keys(RoutineFiles(in.dir, cfg))), "prod.token tls.crt tls.key"},
		"renewable": {slices.Collect(maps.Keys(RenewableFiles(in.dir, cfg))), "job.kubeconfig job.token pair.crt pair.key"},
	} {
		if got := in.names(c.paths); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestACertificateHasTheNamesOfItsListenerAndHost(t *testing.T) {
	ca, err := authority.New()
	if err != nil {
		t.Fatal(err)
	}
	certificates := HostCertificates(newInstallation(t).open(MainConfig).Old)
	pair, err := certificates[0].Issue(ca, &config.Host{Name: "bastion", Address: "192.0.2.1"})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"bastion", "192.0.2.1", "localhost", "relay.example.org"} {
		if err := pemcert.Parse(pair.Certificate)[0].VerifyHostname(name); err != nil {
			t.Error(err)
		}
	}
}
