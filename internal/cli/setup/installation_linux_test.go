package setup

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/history"
	"github.com/kuberelay/kuberelay/internal/cli/hostupdate"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

var threeHosts = []string{"bastion-1", "bastion-2", "bastion-3"}

// installation is three hosts without processes. Any of them can write bundles, because each has its files at the same
// path while it runs a command, and in a directory of its own otherwise.
type installation struct {
	t      *testing.T
	config string
	dir    string // the directory of config
	parked string // has a directory for each host but the current one
	host   string // the current host
	off    map[string]bool
	// onBundle, unless nil, is called in place of install when a host gets a bundle.
	onBundle func(host string, install func() error) error
}

func newInstallation(t *testing.T) *installation {
	h, r := firstHost(t)
	in := &installation{t: t, config: r.Config, dir: h.Layout.Config, parked: t.TempDir(), host: threeHosts[0], off: map[string]bool{}}
	for _, name := range threeHosts[1:] {
		in.replace(name, threeHosts[0])
	}
	must(0, in.update(threeHosts[0], false))
	return in
}

// on makes a host the current one, and returns the path of the configuration file.
func (in *installation) on(host string) string {
	if host != in.host {
		must(0, os.MkdirAll(in.path(host, ""), 0o755))
		must(0, os.Rename(in.dir, filepath.Join(in.parked, in.host)))
		must(0, os.Rename(in.path(host, ""), in.dir))
		in.host = host
	}
	return in.config
}

// path returns where a host's file is now.
func (in *installation) path(host, name string) string {
	if host == in.host {
		return filepath.Join(in.dir, name)
	}
	return filepath.Join(in.parked, host, name)
}

func (in *installation) read(host, name string) string {
	text, _ := os.ReadFile(in.path(host, name))
	return string(text)
}

// replace joins a new machine under a host's name.
func (in *installation) replace(host, sender string) {
	bundle := newBundle(in.t, in.on(sender), host)
	must(0, os.RemoveAll(in.path(host, "")))
	in.on(host)
	must(join(in.t, bundle, ""))
}

func (in *installation) copyKey(from, to string) {
	write(in.t, in.path(to, authority.KeyFile), in.read(from, authority.KeyFile))
}

// backUp returns a function that restores a host's present files.
func (in *installation) backUp(host string) (restore func()) {
	backup := in.t.TempDir()
	copyDirectory(in.path(host, ""), backup)
	return func() {
		must(0, os.RemoveAll(in.path(host, "")))
		copyDirectory(backup, in.path(host, ""))
	}
}

func copyDirectory(from, to string) {
	must(0, fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return errors.Join(err, os.MkdirAll(filepath.Join(to, name), 0o755))
		}
		return os.WriteFile(filepath.Join(to, name), must(os.ReadFile(filepath.Join(from, name))), must(entry.Info()).Mode())
	}))
}

func (in *installation) addUser(host, name string) {
	must(AddUser(in.t.Context(), UserOptions{Config: in.on(host), Name: name, Auth: AuthToken, TokenSHA256: checksum([]byte(name)),
		PrintRoles: noRoles, Issue: startsIn("prod")}))
}

func (in *installation) hasUser(host, name string) bool {
	return strings.Contains(in.read(host, "config.yaml"), `name: "`+name+`"`)
}

func (in *installation) rotateGossipKey(host string) (key string) {
	key = base64.StdEncoding.EncodeToString([]byte(rand.Text()[:16] + rand.Text()[:16]))
	write(in.t, in.path(host, "gossip.key"), key)
	return key
}

// update is kuberelay hosts update on a host.
func (in *installation) update(sender string, force bool, names ...string) error {
	text, cfg, err := readHostConfiguration(in.on(sender))
	must(0, err)
	u := hostupdate.Update{
		Own: cfg.Host, Names: names, Force: force, Out: io.Discard, Err: io.Discard,
		Process: noProcess{}, Files: sentFiles{Sender{Config: in.config, Loaded: checksum(text)}, force}, Remote: in.ssh,
	}
	return u.Run(in.t.Context())
}

func (in *installation) ssh(ctx context.Context, host string, c hostupdate.Command) (hostupdate.Output, error) {
	if in.off[host] {
		return hostupdate.Output{}, errors.New("no route to host")
	}
	defer in.on(in.host)
	if string(c.Input) == history.Question {
		reply, _, err := ReplyToQuestion(ctx, in.on(host))
		return hostupdate.Output{Stdout: reply.Encode()}, err
	}
	install := func() error {
		_, err := in.install(host, c.Input)
		return err
	}
	if in.onBundle != nil {
		return hostupdate.Output{Stderr: []byte(hostupdate.RenewedLine)}, in.onBundle(host, install)
	}
	return hostupdate.Output{Stderr: []byte(hostupdate.RenewedLine)}, install()
}

// install is kuberelay renew --with-config on a host.
func (in *installation) install(host string, bundle []byte) (Renewed, error) {
	return Renew(in.t.Context(), RenewOptions{
		Config: in.on(host), Bundle: bytes.NewReader(bundle), WithConfig: true,
		ForClients: func(*config.Configuration) ([]byte, error) { return []byte("# for clients"), nil },
	})
}

// noProcess is a kuberelay that is in contact with no host, as after a restore with an old gossip key.
type noProcess struct{}

func (noProcess) Status(context.Context) (admin.Status, error)   { return admin.Status{}, nil }
func (noProcess) Reload(context.Context, bool) ([]string, error) { return nil, nil }

type sentFiles struct {
	sender Sender
	force  bool
}

func (f sentFiles) State(ctx context.Context, _ admin.Status) (history.State, []string, error) {
	return f.sender.State(ctx)
}

func (f sentFiles) Record(ctx context.Context, asked history.State, receivers []history.History) ([]string, error) {
	return RecordUpdate(ctx, f.sender.Config, asked, receivers)
}

func (f sentFiles) Bundle(ctx context.Context, _ admin.Status, host string, peers []config.HostPeer) ([]byte, []string, error) {
	return f.sender.Bundle(ctx, host, peers, f.force)
}

// startsIn returns a [UserOptions.Issue] that writes no kubeconfig.
func startsIn(cluster string) func(*AddedUser) (string, error) {
	return func(*AddedUser) (string, error) { return cluster, nil }
}
