package setup

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

var threeHosts = []string{"bastion-1", "bastion-2", "bastion-3"}

// Each installation has the stored credential of dave, and a token that a job renews.
const davesFile, jobsFile = "user-credentials/prod/dave.kubeconfig", "job.token"

// installation is three hosts without processes. Any of them can write bundles, because each has its files at the same
// path while it runs a command, and in a directory of its own otherwise.
type installation struct {
	t      *testing.T
	api    *fakeapi.Server
	config string
	dir    string // the directory of config
	parked string // has a directory for each host but the current one
	host   string // the current host
	off    map[string]bool
	// onBundle, unless nil, is called in place of install when a host gets a bundle.
	onBundle func(host string, bundle []byte, install func([]byte) error) error
}

func newInstallation(t *testing.T) *installation {
	h, r := firstHost(t)
	in := &installation{t: t, api: h.api, config: r.Config, dir: h.Layout.Config, parked: t.TempDir(), host: threeHosts[0], off: map[string]bool{}}
	in.storeCredential(in.host, "first")
	write(t, in.path(in.host, jobsFile), "first")
	edit(t, r.Config, "\npolicies:", "- {name: job, tokenFile: "+in.path(in.host, jobsFile)+"}\n"+
		"- {name: user.prod.dave, kubeconfig: {path: "+in.path(in.host, davesFile)+"}}\n\npolicies:")
	edit(t, r.Config, "\nclients:\n", `
clients:
- {name: job, match: [{uid: 4001}], grants: [{cluster: prod, credential: job, policy: read-only}]}
- {name: "dave", match: [{certificate: {commonName: dave}}], grants: [{cluster: prod, credential: user.prod.dave, policy: read-only}]}
`)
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
	must(AddUser(in.t.Context(), UserOptions{Config: in.on(host), Name: name, Auth: AuthToken, TokenSHA256: history.Hash([]byte(name)),
		PrintRoles: noRoles, Issue: startsIn("prod")}))
}

func (in *installation) removeUser(host, name string) {
	must(RemoveUser(in.t.Context(), RemoveUserOptions{Config: in.on(host), Name: name}))
}

func (in *installation) storeCredential(host, token string) {
	must(0, os.MkdirAll(filepath.Dir(in.path(host, davesFile)), 0o755))
	write(in.t, in.path(host, davesFile), `apiVersion: v1
kind: Config
current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: "https://prod.example.org"}}]
users:
- name: u
  user:
    token: `+token+"\n")
}

// comment appends a comment to a YAML file, as an editor would.
func (in *installation) comment(host, name, text string) {
	write(in.t, in.path(host, name), in.read(host, name)+"# "+text+"\n")
}

func (in *installation) cutShort(host, name string) {
	text := in.read(host, name)
	write(in.t, in.path(host, name), text[:len(text)/2])
}

func (in *installation) caOf(host string) *pki.Pair {
	ca := must(tls.X509KeyPair([]byte(in.read(host, authority.CertFile)), []byte(in.read(host, authority.KeyFile))))
	return &pki.Pair{Certificate: ca.Leaf, Key: ca.PrivateKey.(crypto.Signer)}
}

// withClock returns the bundle that a sender writes whose clock is ahead by an offset.
func (in *installation) withClock(sender string, text []byte, offset time.Duration) []byte {
	issuer := in.caOf(sender)
	return changeBundle(text, func(b *hostbundle.Bundle) {
		for i, f := range b.Files {
			if f.Name != "tls.crt" && f.Name != "relay.crt" {
				continue
			}
			c := leafOf(f.Content)
			_, chain := pem.Decode(f.Content)
			b.Files[i].Content = append(issuer.RedateFrom(c, c.NotBefore.Add(offset)), chain...)
		}
	})
}

func (in *installation) hasValidCertificate(host string) bool {
	pair, err := tls.X509KeyPair([]byte(in.read(host, "tls.crt")), []byte(in.read(host, "tls.key")))
	return err == nil && time.Now().After(pair.Leaf.NotBefore) && time.Now().Before(pair.Leaf.NotAfter)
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
		Process: loneProcess(history.Hash(text)), Files: Sender{Config: in.config}, Remote: in.ssh,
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
	output := hostupdate.Output{Stderr: []byte(hostupdate.RenewedLine)}
	install := func(bundle []byte) error {
		r, err := in.install(host, bundle)
		if err == nil && len(r.Failures) > 0 {
			err = errors.New(strings.Join(r.Failures, "; "))
		}
		if err == nil {
			output.Stdout = r.Report
		}
		return err
	}
	var err error
	if in.onBundle != nil {
		err = in.onBundle(host, c.Input, install)
	} else {
		err = install(c.Input)
	}
	return output, err
}

// install is kuberelay renew --with-config on a host.
func (in *installation) install(host string, bundle []byte) (Renewed, error) {
	return Renew(in.t.Context(), RenewOptions{
		Config: in.on(host), Bundle: bytes.NewReader(bundle), WithConfig: true,
		ForClients: func(*config.Configuration) ([]byte, error) { return []byte("# for clients"), nil },
	})
}

// loneProcess is a kuberelay that is in contact with no host, as after a restore with an old gossip key. It has loaded
// the file with this hash.
type loneProcess string

func (p loneProcess) status() admin.Status {
	return admin.Status{Config: &admin.ConfigStatus{FileHash: string(p)}}
}

func (p loneProcess) Status(context.Context) (admin.Status, error) { return p.status(), nil }
func (loneProcess) Reload(context.Context, bool) (admin.Reloaded, error) {
	return admin.Reloaded{}, nil
}

// startsIn returns a [UserOptions.Issue] that writes no kubeconfig.
func startsIn(cluster string) func(*AddedUser) (string, error) {
	return func(*AddedUser) (string, error) { return cluster, nil }
}
