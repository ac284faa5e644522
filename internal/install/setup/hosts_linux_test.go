package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// These tests need Linux, where a machine has all addresses of 127.0.0.0/8.

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// useNames replaces the name service: bastion-N has the address 127.0.0.N.
func useNames(t *testing.T) {
	testenv.NeedAddress(t, "127.0.0.2")
	names := map[string]string{
		"bastion-1": "127.0.0.1", "bastion-2": "127.0.0.2", "bastion-3": "127.0.0.3",
		"dual": "fd00::1 10.0.0.1 127.0.0.1", "twice": "10.0.0.1 10.0.0.2", "debian": "127.0.1.1",
	}
	old := lookUp
	t.Cleanup(func() { lookUp = old })
	lookUp = func(_ context.Context, _, name string) (found []netip.Addr, err error) {
		for address := range strings.FieldsSeq(names[name]) {
			found = append(found, netip.MustParseAddr(address))
		}
		if found == nil {
			err = errors.New("no such host")
		}
		return found, err
	}
}

// firstHost runs init for bastion-1.
func firstHost(t *testing.T) (*host, Result) {
	t.Helper()
	useNames(t)
	h := newHost(t)
	h.Host = "Bastion-1."
	return h, must(h.run(t))
}

func add(t *testing.T, o AddOptions) (bundle []byte, r Added, err error) {
	if o.Print == nil {
		o.Print = func(text []byte) error { bundle = text; return nil }
	}
	r, err = Add(t.Context(), o)
	return bundle, r, err
}

func bundleFor(t *testing.T, file, name string) []byte {
	t.Helper()
	bundle, _, err := add(t, AddOptions{Config: file, Name: name})
	if err != nil {
		t.Fatal(err)
	}
	return bundle
}

func join(t *testing.T, bundle []byte, dir string) (Joined, error) {
	testenv.NeedAddress(t, "127.0.0.2")
	return Join(t.Context(), JoinOptions{
		Bundle: bytes.NewReader(bundle), Dir: dir, ForClients: func(*config.Configuration) ([]byte, error) { return []byte("# for clients"), nil },
	})
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func edit(t *testing.T, path, old, replacement string) {
	t.Helper()
	text := string(must(os.ReadFile(path)))
	if !strings.Contains(text, old) {
		t.Fatalf("no %q in\n%s", old, text)
	}
	write(t, path, strings.Replace(text, old, replacement, 1))
}

// summary returns what differs between hosts.
func summary(cfg *config.Configuration) string {
	l := cfg.Listeners[len(cfg.Listeners)-1]
	return fmt.Sprint(cfg.Gossip.NodeName, " ", cfg.Gossip.BindAddress, " ", cfg.Gossip.Relay.BindAddress, " ", cfg.Gossip.Peers, " ", l.Address, " ", l.AdvertiseURL)
}

func TestThreeHostsHaveOneConfiguration(t *testing.T) {
	_, first := firstHost(t)
	configs := []string{first.Config}
	for _, name := range []string{"bastion-2", "127.0.0.3"} {
		configs = append(configs, must(join(t, bundleFor(t, first.Config, name), filepath.Join(t.TempDir(), "k"))).Config)
	}
	own := filesIn(t, filepath.Dir(first.Config))
	for i, want := range []string{
		"bastion-1 127.0.0.1:7946 127.0.0.1:7947 [127.0.0.2:7946 127.0.0.3:7946] 127.0.0.1:8443 https://bastion-1:8443",
		"bastion-2 127.0.0.2:7946 127.0.0.2:7947 [127.0.0.1:7946] 127.0.0.2:8443 https://bastion-2:8443",
		"127.0.0.3 127.0.0.3:7946 127.0.0.3:7947 [127.0.0.1:7946 127.0.0.2:7946] 127.0.0.3:8443 https://127.0.0.3:8443",
	} {
		cfg, dir := must(config.Check(configs[i])), filepath.Dir(configs[i]) // also verifies the listener's and the relay's certificate
		if got := summary(cfg); got != want || cfg.Hash() != must(config.Load(first.Config)).Hash() || len(cfg.Warnings(time.Now())) > 0 {
			t.Errorf("%s, hash %s, warnings %q; want %s", got, cfg.Hash(), cfg.Warnings(time.Now()), want)
		}
		files := filesIn(t, dir)
		for path, content := range files {
			name := filepath.Base(path)
			same := content == own[filepath.Join(filepath.Dir(first.Config), name)]
			if i > 0 && path != dir && same != slices.Contains([]string{"config.yaml", "prod.token", "gossip.key", "authority.crt", "kubeconfig",
				"certificates"}, name) {
				t.Errorf("%s: the same as on the first host: %v", path, same)
			}
			if i > 0 && strings.Contains(content, own[first.AuthorityKey]) {
				t.Errorf("%s has the authority's key", path)
			}
			wantMode := fs.FileMode(0o644)
			if strings.HasSuffix(name, ".key") || strings.HasPrefix(name, "prod.") || name == "updates.json" {
				wantMode = 0o600
			}
			if info := must(os.Stat(path)); !info.IsDir() && info.Mode() != wantMode {
				t.Errorf("%s has mode %v", path, info.Mode())
			}
			if chain, err := authority.ReadChain(path); err == nil && time.Until(chain[0].NotAfter) < 4*365*24*time.Hour {
				t.Errorf("%s expires at %v", path, chain[0].NotAfter)
			}
		}
		if !strings.Contains(files[filepath.Join(dir, "prod.kubeconfig")], filepath.Join(dir, "prod.token")) {
			t.Errorf("the kubeconfig in %s names another host's token", dir)
		}
	}
}

func TestJoinUsesTheDirectoriesOfTheFirstHost(t *testing.T) {
	h, first := firstHost(t)
	bundle := bundleFor(t, first.Config, "bastion-2")
	for _, dir := range []string{h.Layout.Config, h.Layout.Run, h.Layout.Log, h.Layout.State} {
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	owner := &filechange.Owner{UID: os.Getuid(), GID: os.Getgid()}
	if os.Getuid() == 0 {
		owner = &filechange.Owner{UID: 1234, GID: 1234}
	}
	r := must(Join(t.Context(), JoinOptions{Bundle: bytes.NewReader(bundle), Packaged: Layout{Config: h.Layout.Config, Owner: owner}, ForClients: h.ForClients}))
	if r.Config != first.Config || len(r.Host.Directories) > 0 {
		t.Errorf("%+v", r)
	}
	for path, mode := range map[string]fs.FileMode{h.Layout.Run: 0o755, h.Layout.Log: 0o750, h.Layout.State: 0o700, first.Token: 0o600, first.RelayKey: 0o600} {
		if info := must(os.Stat(path)); info.Mode().Perm() != mode || !strings.Contains(fmt.Sprintf("%+v", info.Sys()), fmt.Sprintf(" Uid:%d ", owner.UID)) {
			t.Errorf("%s: %v, %+v", path, info.Mode(), info.Sys())
		}
	}
}

// A release has written this bundle. Never change the file: add one for each new version.
func TestABundleOfVersion1IsInstalled(t *testing.T) {
	r := must(join(t, must(os.ReadFile("testdata/version1.bundle")), t.TempDir()))
	cfg := must(config.Load(r.Config))
	if got, want := summary(cfg), "bastion-2 127.0.0.2:7946 127.0.0.2:7947 [127.0.0.1:7946] 127.0.0.2:8443 https://bastion-2:8443"; got != want || len(cfg.Clients) != 2 {
		t.Errorf("got %s with %d clients, want %s", got, len(cfg.Clients), want)
	}
}

func TestABadBundleLeavesNothing(t *testing.T) {
	good := must(os.ReadFile("testdata/version1.bundle"))
	changed := func(change func(*hostbundle.Bundle)) []byte {
		b := must(hostbundle.Read(bytes.NewReader(good)))
		change(b)
		return must(b.Encode())
	}
	lines := bytes.SplitAfter(good, []byte("\n"))
	for name, c := range map[string]struct {
		bundle []byte
		want   string
	}{
		"empty":            {nil, "this is not a bundle"},
		"cut at the start": {good[100:], "this is not a bundle"},
		"cut at the end":   {good[:len(good)/2], "incomplete or was altered"},
		"a line is lost":   {bytes.Join(slices.Delete(slices.Clone(lines), 20, 21), nil), "incomplete or was altered"},
		"altered":          {bytes.Replace(good, lines[20], bytes.ToLower(lines[20]), 1), "incomplete or was altered"},
		"two bundles":      {slices.Concat(good, good), "incomplete or was altered"},
		"newer":            {bytes.Replace(good, []byte("Version: 1"), []byte("Version: 2"), 1), "install the release of the host that wrote it"},
		"a file elsewhere": {changed(func(b *hostbundle.Bundle) { b.Files[0].Name = "../tls.crt" }), "incomplete or was altered"},
		"another machine":  {changed(func(b *hostbundle.Bundle) { b.Address = "192.0.2.1" }), "is not this machine's"},
		"an unknown field": {changed(func(b *hostbundle.Bundle) { b.Config.Content = append(b.Config.Content, "\nlater: 1\n"...) }), "install that release"},
		"a wrong key":      {changed(func(b *hostbundle.Bundle) { b.Files[1].Content = b.Files[3].Content }), "would not start"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			if _, err := join(t, c.bundle, filepath.Join(root, "etc", "k")); err == nil || !strings.Contains(err.Error(), c.want) || len(filesIn(t, root)) != 1 {
				t.Errorf("got %v, want %s; left: %v", err, c.want, slices.Collect(maps.Keys(filesIn(t, root))))
			}
		})
	}
	dir := t.TempDir()
	must(join(t, bytes.ReplaceAll(good, []byte("\n"), []byte("\r\n")), dir))
	before := filesIn(t, dir)
	if _, err := join(t, good, dir); err == nil || !strings.Contains(err.Error(), "config.yaml exists") || !maps.Equal(before, filesIn(t, dir)) {
		t.Errorf("a directory in use: %v", err)
	}
}

func TestAddRefusesAndChangesNothing(t *testing.T) {
	h, first := firstHost(t)
	second := must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))
	single := must(newHost(t).run(t))
	leaky := filepath.Join(h.Layout.Config, "leaky.yaml")
	write(t, leaky, h.files(t)[first.Config]+fmt.Sprintf("webhook: {urlFile: %q}\n", first.AuthorityKey))
	draft := filepath.Join(h.Layout.Config, "draft.yaml")
	write(t, draft, h.files(t)[first.Config])
	emptied := filepath.Join(h.Layout.Config, "emptied.yaml")
	emptyFile := filepath.Join(h.Layout.Config, "webhook.url")
	write(t, emptyFile, "\n")
	write(t, emptied, h.files(t)[first.Config]+fmt.Sprintf("webhook: {urlFile: %q}\n", emptyFile))
	before := h.files(t)
	for want, o := range map[string]AddOptions{
		"the name bastion-2 is taken":          {Name: "bastion-2"},
		"the name bastion-3 is taken":          {Name: "bastion-3", Known: map[string]bool{"bastion-3": true}},
		"name or address of this host":         {Name: "bastion-1", Replace: true},
		"is the address of the host bastion-2": {Name: "127.0.0.2"},
		"does not resolve":                     {Name: "nowhere"},
		"has the addresses":                    {Name: "twice"},
		"cannot reach each other at 10.0.0.1":  {Name: "dual"},
		"without a port":                       {Name: "bastion-3:8443"},
		"want the IP address of one host":      {Name: "bastion-3", Address: "0.0.0.0"},
		"with the CA key, probably bastion-1":  {Name: "bastion-3", Config: second.Config},
		"kuberelay init --host=NAME":           {Name: "bastion-3", Config: single.Config},
		"cannot read the configuration":        {Name: "bastion-3", Config: first.Config + ".missing"},
		"never put into a bundle":              {Name: "bastion-3", Config: leaky},
		"webhook.url is damaged":               {Name: "bastion-3", Config: emptied},
		"draft.yaml is a copy":                 {Name: "bastion-3", Config: draft},
		"broken pipe":                          {Name: "bastion-3", Print: func([]byte) error { return errors.New("broken pipe") }},
	} {
		if o.Config == "" {
			o.Config = first.Config
		}
		if bundle, _, err := add(t, o); err == nil || !strings.Contains(err.Error(), want) || bundle != nil {
			t.Errorf("got %v, want %s", err, want)
		}
		if diff := cmp.Diff(before, h.files(t)); diff != "" {
			t.Errorf("%s: %s", want, diff)
		}
	}
}

func TestANameIsFreeAgain(t *testing.T) {
	_, first := firstHost(t)
	peers := func() string { return fmt.Sprint(must(config.Load(first.Config)).Host.Peers) }
	bundleFor(t, first.Config, "bastion-2")
	for _, o := range []AddOptions{{Replace: true, Address: "127.0.0.8"}, {Known: map[string]bool{"bastion-2": false}, Address: "127.0.0.9"}} {
		o.Config, o.Name = first.Config, "bastion-2"
		if _, _, err := add(t, o); err != nil || peers() != "[{bastion-2 "+o.Address+"}]" {
			t.Errorf("%+v: %v, peers %s", o, err, peers())
		}
	}
	for range 2 {
		if err := RemovePeer(t.Context(), must(config.Load(first.Config)).Host, first.Config, "bastion-2"); err != nil || peers() != "[]" {
			t.Errorf("%v, peers %s", err, peers())
		}
	}
}

func TestRemovingAHostKeepsOneThatWasAddedMeanwhile(t *testing.T) {
	_, first := firstHost(t)
	bundleFor(t, first.Config, "bastion-2")
	before := must(config.Load(first.Config)).Host
	bundleFor(t, first.Config, "bastion-3")
	err := RemovePeer(t.Context(), before, first.Config, "bastion-2")
	if peers := must(config.Load(first.Config)).Host.Peers; err != nil || len(peers) != 1 || peers[0].Name != "bastion-3" {
		t.Errorf("%v, peers %v, want only bastion-3", err, peers)
	}
}

func TestANewBundleKeepsTheAddressOfItsHost(t *testing.T) {
	_, first := firstHost(t)
	for name, address := range map[string]string{"bastion-2": "127.0.0.8", "twice": "127.0.0.9"} {
		for _, o := range []AddOptions{{Address: address}, {Replace: true}} {
			o.Config, o.Name = first.Config, name
			if _, r, err := add(t, o); err != nil || r.Host.Address != address {
				t.Errorf("%+v: %+v, %v; want the address %s", o, r.Host, err, address)
			}
		}
	}
	if _, r, err := add(t, AddOptions{Config: first.Config, Name: "bastion-2", Known: map[string]bool{"bastion-2": false}}); err != nil || r.Host.Address != "127.0.0.2" {
		t.Errorf("after a removal: %+v, %v; want the address of the name", r.Host, err)
	}
}

func TestHostsThatAreAddedAtOnceAreAllKept(t *testing.T) {
	_, first := firstHost(t)
	var adding sync.WaitGroup
	for i := range 4 {
		adding.Go(func() {
			if _, _, err := add(t, AddOptions{Config: first.Config, Name: fmt.Sprint("127.0.0.", 10+i)}); err != nil {
				t.Error(err)
			}
		})
	}
	adding.Wait()
	if peers := must(config.Load(first.Config)).Host.Peers; len(peers) != 4 {
		t.Errorf("the peers are %v", peers)
	}
}

func TestAMachineWhoseOwnNameIsLoopbackUsesItsInterface(t *testing.T) {
	useNames(t)
	defer func() { interfaceAddrs = net.InterfaceAddrs }()
	interfaceAddrs = func() ([]net.Addr, error) {
		return []net.Addr{&net.IPNet{IP: net.IP{127, 0, 0, 1}, Mask: net.CIDRMask(8, 32)}, &net.IPNet{IP: net.IP{10, 1, 0, 1}, Mask: net.CIDRMask(24, 32)}}, nil
	}
	if got := must(resolve(t.Context(), "debian", true)); got.String() != "10.1.0.1" {
		t.Errorf("got %v", got)
	}
}

// earlierInstallation returns the files that init of v0.2.0 wrote, with all of them in one directory.
func earlierInstallation(t *testing.T) (o Options, file string) {
	t.Helper()
	useNames(t)
	dir := t.TempDir()
	file = filepath.Join(dir, "config.yaml")
	write(t, file, strings.ReplaceAll(string(must(os.ReadFile("testdata/v0.2.0.yaml"))), "/etc/kuberelay", dir))
	write(t, filepath.Join(dir, "prod.token"), "token")
	write(t, filepath.Join(dir, "prod.kubeconfig"), `{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
 clusters: [{name: c, cluster: {server: "https://10.0.0.11:6443"}}], users: [{name: u, user: {tokenFile: prod.token}}]}`)
	if _, _, err := pki.NewAuthority("kuberelay", pki.Server("localhost")).Write(dir, "tls"); err != nil {
		t.Fatal(err)
	}
	return Options{Host: "bastion-2", Layout: Layout{Config: dir}}, file
}

func TestAnEarlierInstallationGrows(t *testing.T) {
	o, file := earlierInstallation(t)
	before, old := filesIn(t, o.Layout.Config), must(config.Load(file))
	r := must(Grow(t.Context(), o))
	after, grown := filesIn(t, o.Layout.Config), must(config.Check(file))
	for path, content := range before {
		if path == file {
			path = r.Backup
		}
		if after[path] != content {
			t.Errorf("%s has changed", path)
		}
	}
	if diff := cmp.Diff(old.Listeners, grown.Listeners[:3]); diff != "" || grown.Hash() != old.Hash() || grown.Installation != "" {
		t.Errorf("the listeners, clients or roles have changed: %s\n%s", diff, after[file])
	}
	if !strings.Contains(after[file], "\n\npolicies: # the cluster's RBAC must allow a request, too\n") {
		t.Errorf("comments or empty lines are lost:\n%s", after[file])
	}
	joined := must(config.Check(must(join(t, bundleFor(t, file, "bastion-3"), t.TempDir())).Config))
	if got, want := summary(joined), "bastion-3 127.0.0.3:7946 127.0.0.3:7947 [127.0.0.2:7946] 127.0.0.3:8443 https://bastion-3:8443"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if _, err := Grow(t.Context(), o); err == nil || !strings.Contains(err.Error(), "already the host bastion-2") {
		t.Errorf("a second time: %v", err)
	}
}

// Hosts on one machine cannot share 127.0.0.1:9801, so the admin server follows the host's address.
func TestGrowingOnLoopbackWarnsThatTheAdminServerFollowsTheHost(t *testing.T) {
	o, file := earlierInstallation(t)
	o.Host = "127.0.0.1"
	wantText(t, strings.Join(must(Grow(t.Context(), o)).Warnings, "\n"), "127.0.0.1 is a loopback address", "{address} in admin.address")
	joined := must(config.Check(must(join(t, bundleFor(t, file, "bastion-3"), t.TempDir())).Config))
	if got := joined.Admin.Address; got != "127.0.0.3:9801" {
		t.Errorf("the second host's admin server is at %s", got)
	}
	if _, _, err := add(t, AddOptions{Config: file, Name: "192.0.2.7"}); err == nil || !strings.Contains(err.Error(), "cannot reach each other") {
		t.Errorf("a host whose admin server would not be on loopback: %v", err)
	}
}

func TestAServiceWithACompanysCertificatesGrows(t *testing.T) {
	o, file := earlierInstallation(t)
	company, dir := pki.NewAuthority("company"), o.Layout.Config
	issue := func(dir, name string, role pki.Option) {
		if _, _, err := company.Issue(name, role).Write(dir, name); err != nil {
			t.Fatal(err)
		}
	}
	issue(dir, "tls", pki.Server("bastion-2"))
	issue(dir, "relay", pki.Relay("old-name"))
	write(t, filepath.Join(dir, "ca.crt"), string(company.PEM))
	write(t, filepath.Join(dir, "gossip.key"), strings.Repeat("A", 43)+"=")
	edit(t, file, `"127.0.0.1:8443"`, `":8443"`)
	edit(t, file, "\nadmin:", fmt.Sprintf(`gossip:
  nodeName: old-name
  bindAddress: 127.0.0.2:8946
  peers: [127.0.0.9:8946]
  secretKeyFiles: [%s/gossip.key]
  relay: {bindAddress: "127.0.0.2:8947", certFile: %[1]s/relay.crt, keyFile: %[1]s/relay.key, caFile: %[1]s/ca.crt}
admin:`, dir))
	must(Grow(t.Context(), o))
	if got, want := summary(must(config.Check(file))), "old-name 127.0.0.2:8946 127.0.0.2:8947 [127.0.0.9:8946] :8443 https://bastion-2:8443"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	bundle, added, err := add(t, AddOptions{Config: file, Name: "bastion-3"})
	if err != nil || len(added.Warnings) != 4 {
		t.Fatalf("%v, warnings %q; want one for each certificate and key", err, added.Warnings)
	}
	other := t.TempDir()
	if _, err := join(t, bundle, other); err == nil || !strings.Contains(err.Error(), filepath.Join(other, "tls.crt")) || len(filesIn(t, other)) != 1 {
		t.Errorf("without the company's certificates: %v", err)
	}
	issue(other, "tls", pki.Server("bastion-3"))
	issue(other, "relay", pki.Relay("bastion-3"))
	joined := must(config.Check(must(join(t, bundle, other)).Config))
	if got, want := summary(joined), "bastion-3 127.0.0.3:8946 127.0.0.3:8947 [127.0.0.9:8946 127.0.0.2:8946] :8443 https://bastion-3:8443"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestGrowingThatFailsChangesNothing(t *testing.T) {
	for want, arrange := range map[string]func(*Options, string){
		"use --host=other": func(_ *Options, file string) {
			edit(t, file, "  identify: [bearer]", "  identify: [bearer]\n  advertiseURL: https://other")
		},
		"relay.key":        func(o *Options, _ string) { write(t, filepath.Join(o.Layout.Config, "relay.key"), "mine") },
		"does not resolve": func(o *Options, _ string) { o.Host = "nowhere" },
		"cannot adapt":     func(_ *Options, file string) { edit(t, file, "name: curl", "name: remote") },
	} {
		o, file := earlierInstallation(t)
		arrange(&o, file)
		before := filesIn(t, o.Layout.Config)
		if _, err := Grow(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) || !maps.Equal(before, filesIn(t, o.Layout.Config)) {
			t.Errorf("got %v, want %s; the files are %v", err, want, slices.Collect(maps.Keys(filesIn(t, o.Layout.Config))))
		}
	}
}

func TestReplacingAnUnknownHostSaysThatItWasAdded(t *testing.T) {
	_, first := firstHost(t)
	for _, isNew := range []bool{true, false} {
		_, r, err := add(t, AddOptions{Config: first.Config, Name: "bastion-2", Replace: true})
		if err != nil || strings.Contains(fmt.Sprint(r.Warnings), "no host bastion-2 to replace") != isNew {
			t.Errorf("a new host: %t; %v, with the warnings %q", isNew, err, r.Warnings)
		}
	}
}
