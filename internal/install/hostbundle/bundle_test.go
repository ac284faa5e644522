package hostbundle

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/history"
)

func example() *Bundle {
	return &Bundle{
		Name: "bastion-2", Address: "192.0.2.2", Peers: []Peer{{Name: "bastion-1", Address: "192.0.2.1"}},
		ConfigDirectory: os.TempDir(), HostFile: "host.yaml",
		Config:  File{Name: "config.yaml", Content: []byte("kind: Configuration")},
		Files:   []File{{Name: "prod.token", Secret: true, Content: []byte("token")}},
		Servers: []map[string][]byte{{"servers.json": []byte("{}")}},
	}
}

func encode(t *testing.T, b *Bundle) string {
	t.Helper()
	text, err := b.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestReadReturnsWhatWasEncoded(t *testing.T) {
	got, err := Read(strings.NewReader(encode(t, example())))
	if diff := cmp.Diff(example(), got); err != nil || diff != "" {
		t.Fatalf("%v (-want +got)\n%s", err, diff)
	}
	if h := got.Host(); h.Name != "bastion-2" || !slices.Equal(h.Peers, []config.HostPeer{{Name: "bastion-1", Address: "192.0.2.1"}}) {
		t.Errorf("the host is %+v", h)
	}
}

func TestReadRefusesOtherTexts(t *testing.T) {
	good := encode(t, example())
	for name, text := range map[string]string{
		"cut at the start": good[10:],
		"cut at the end":   good[:len(good)/2],
		"another checksum": strings.Replace(good, "SHA256: ", "SHA256: 0", 1),
		"a later version":  strings.Replace(good, "Version: 1", "Version: 2", 1),
	} {
		if _, err := Read(strings.NewReader(text)); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestReadRefusesPathsThatLeaveTheirDirectory(t *testing.T) {
	for name, change := range map[string]func(*Bundle){
		"a file":          func(b *Bundle) { b.Files[0].Name = "../token" },
		"a server's file": func(b *Bundle) { b.Servers[0]["../servers.json"] = nil },
		"a version": func(b *Bundle) {
			b.Versions = &history.Versions{Files: history.Logs{"../token": history.Log{}.As("a")}}
		},
		"a directory": func(b *Bundle) { b.StateDirectory = "state" },
	} {
		b := example()
		change(b)
		if _, err := Read(strings.NewReader(encode(t, b))); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestADamagedFileIsNeededButNotForeign(t *testing.T) {
	b := example()
	in := func(name string) string { return filepath.Join(b.ConfigDirectory, name) }
	b.Needs = []string{in("damaged"), in("foreign")}
	b.Damaged = []string{"damaged"}
	if got := b.ForeignNeeds(); !slices.Equal(got, []string{in("foreign")}) {
		t.Errorf("foreign: %q", got)
	}
	for name, want := range map[string]bool{"prod.token": true, "damaged": true, "other": false} {
		if got := b.Has(in(name)); got != want {
			t.Errorf("it has %s: %t", name, got)
		}
	}
}

func FuzzReadBundle(f *testing.F) {
	stored, err := os.ReadFile("../setup/testdata/version1.bundle")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(stored)
	f.Fuzz(func(t *testing.T, text []byte) {
		if b, err := Read(bytes.NewReader(text)); err == nil && !b.confined() {
			t.Errorf("accepted files outside the directory: %+v", b)
		}
	})
}
