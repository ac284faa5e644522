package autostart

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/workstation/userfile"
)

const contexts = `{apiVersion: v1, kind: Config, current-context: prod,
clusters: [{name: c, cluster: {server: "https://bastion.example.org", certificate-authority: ca.crt}}],
users: [{name: u, user: {token: t}}, {name: asks, user: {exec: {command: ask, interactiveMode: Always}}}],
contexts: [{name: prod, context: {cluster: c, user: u, namespace: team}}, {name: dev, context: {cluster: c, user: u}},
  {name: asks, context: {cluster: c, user: asks}}, {name: lost, context: {cluster: gone}},
  {name: taken, context: {cluster: c}}, {name: taken-kuberelay, context: {cluster: c}}]}`

// machine is a home directory and a fake of systemctl; test/lab/systemd/user has the real one.
type machine struct {
	User
	t          *testing.T
	home, file string
	calls      []string
	failAt     int // the call that fails, from 1
	active     map[string]bool
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	m := &machine{t: t, home: t.TempDir(), active: map[string]bool{}}
	m.file = filepath.Join(m.home, "config")
	m.User = User{Units: filepath.Join(m.home, "units"), Program: "/usr/bin/kuberelay", Systemctl: m.systemctl}
	must(t, os.WriteFile(m.file, []byte(contexts), 0o640))
	return m
}

func (m *machine) systemctl(_ context.Context, args ...string) (string, error) {
	m.calls = append(m.calls, strings.Join(args, " "))
	if len(m.calls) == m.failAt {
		return "", errors.New("planted")
	}
	unit := args[len(args)-1]
	switch {
	case args[0] == "start" || args[0] == "enable":
		m.active[unit] = true
	case args[0] == "stop":
		delete(m.active, args[1])
		delete(m.active, unit)
	case slices.Contains(args, "--property=FragmentPath"):
		return filepath.Join(m.home, "units", unit), nil
	case slices.Contains(args, "--property=ActiveState") && m.active[unit]:
		return "active", nil
	case slices.Contains(args, "--property=ActiveState"):
		return "inactive", nil
	}
	return "", nil
}

func (m *machine) request(context string) Request {
	return Request{Files: []string{m.file}, Context: context}
}

func (m *machine) install(r Request) Proxy {
	m.t.Helper()
	p, _, err := m.Install(m.t.Context(), r)
	must(m.t, err)
	return p
}

func (m *machine) kubeconfig() *api.Config {
	m.t.Helper()
	k, err := clientcmd.LoadFromFile(m.file)
	must(m.t, err)
	return k
}

// state has the files' modes and contents, and the sockets that listen.
func (m *machine) state() map[string]string {
	m.t.Helper()
	state := map[string]string{}
	must(m.t, filepath.Walk(m.home, func(path string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			var text []byte
			text, err = os.ReadFile(path)
			state[path] = fmt.Sprintln(info.Mode(), string(text))
		}
		return err
	}))
	for unit := range m.active {
		if strings.HasSuffix(unit, ".socket") {
			state[unit] = "active"
		}
	}
	return state
}

func (m *machine) unchanged(before map[string]string) {
	m.t.Helper()
	if d := cmp.Diff(before, m.state()); d != "" {
		m.t.Errorf("after %q (-before +after):\n%s", m.calls, d)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("error %v, want %q", err, text)
	}
}

func TestInstallRepeatAndRemove(t *testing.T) {
	m := newMachine(t)
	original := m.kubeconfig()
	p := m.install(m.request(""))
	k := m.kubeconfig()
	if c := k.Contexts[k.CurrentContext]; k.CurrentContext != "prod-kuberelay" || c.Namespace != "team" || k.AuthInfos[c.AuthInfo] == nil || c.AuthInfo == "u" || k.Clusters[c.Cluster].Server != "https://"+p.Address() {
		t.Errorf("the current context is %s: %+v", k.CurrentContext, c)
	}
	before := m.state()
	if !strings.HasPrefix(before[m.file], "-rw-r-----") {
		t.Errorf("the kubeconfig is now %.10s", before[m.file])
	}
	m.calls = nil
	if again := m.install(m.request("")); again != p || strings.Contains(fmt.Sprint(m.calls), "stop") {
		t.Errorf("again: %+v by %q, want %+v and no stop", again, m.calls, p)
	}
	m.unchanged(before)

	dev, current, err := m.Install(t.Context(), m.request("dev"))
	if err != nil || current || dev.Port == p.Port || m.kubeconfig().CurrentContext != "prod-kuberelay" {
		t.Errorf("another context: %+v, current %t, %v", dev, current, err)
	}
	if all, err := m.List(); err != nil || !slices.Equal(all, []Proxy{dev, p}) {
		t.Errorf("List() = %+v, %v", all, err)
	}
	for _, name := range []string{"dev", ""} {
		_, err := m.Remove(t.Context(), m.request(name))
		must(t, err)
	}
	if d := cmp.Diff(original, m.kubeconfig()); d != "" || len(m.state()) != 1 {
		t.Errorf("left: %v\n%s", m.state(), d)
	}
	if p, err := m.Remove(t.Context(), m.request("")); err != nil || p.Kubeconfig != "" {
		t.Errorf("removed again: %+v, %v", p, err)
	}
}

func TestAFailureOfAnyStepLeavesEverythingAsItWas(t *testing.T) {
	for _, update := range []bool{false, true} {
		failures := 0
		for failAt := 1; ; failAt++ {
			m := newMachine(t)
			if update {
				m.install(m.request(""))
				m.Program = "/opt/kuberelay"
			}
			before := m.state()
			m.calls, m.failAt = nil, failAt
			if _, _, err := m.Install(t.Context(), m.request("")); err != nil {
				failures++
				m.unchanged(before)
			}
			if len(m.calls) < failAt {
				break
			}
		}
		if failures != 6 {
			t.Errorf("update %t: %d steps failed, want 6", update, failures)
		}
	}
	m := newMachine(t)
	m.install(m.request(""))
	before := m.state()
	m.calls, m.failAt = nil, 3
	_, err := m.Remove(t.Context(), m.request(""))
	wantError(t, err, "planted")
	m.unchanged(before)
}

func TestARefusedRequestChangesNothing(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer busy.Close()
	for want, change := range map[string]func(*machine, *Request){
		`no context "typo"`:                func(_ *machine, r *Request) { r.Context = "typo" },
		`names the cluster "gone"`:         func(_ *machine, r *Request) { r.Context = "lost" },
		"needs a terminal":                 func(_ *machine, r *Request) { r.Context = "asks" },
		`"taken-kuberelay" of your own`:    func(_ *machine, r *Request) { r.Context = "taken" },
		"does not start with context":      func(_ *machine, r *Request) { r.Usable = func(string) error { return errors.New("planted") } },
		"no current context":               func(m *machine, r *Request) { r.Files = []string{"", m.file + "-none"} },
		"not a regular file":               func(m *machine, r *Request) { r.Files = []string{m.home} },
		"is in use":                        func(_ *machine, r *Request) { r.Port = busy.Addr().(*net.TCPAddr).Port },
		"is in use or reserved":            func(m *machine, r *Request) { r.Port = m.install(m.request("dev")).Port },
		"only UTF-8":                       func(m *machine, _ *Request) { m.Program = "/\xff" },
		"no systemd user manager responds": func(m *machine, _ *Request) { m.failAt = 1 },
		"systemd does not read units from": func(m *machine, _ *Request) { m.Units += "2" },
		"is read-only":                     func(m *machine, _ *Request) { must(m.t, os.Chmod(m.file, 0o400)) },
		"another program is changing":      func(m *machine, _ *Request) { must(m.t, os.WriteFile(m.file+".lock", nil, 0o600)) },
		"already points at the proxy": func(m *machine, r *Request) {
			p := m.install(*r)
			_, err := userfile.EditKubeconfig(m.file, func(k *api.Config) { k.Contexts["dev"].Cluster = p.Context() })
			must(m.t, err)
			r.Context = "dev"
		},
		"is damaged": func(m *machine, r *Request) {
			must(m.t, os.WriteFile(filepath.Join(m.Units, m.install(*r).socket()), []byte(recordPrefix+"{"), 0o600))
		},
	} {
		t.Run(want, func(t *testing.T) {
			m := newMachine(t)
			r := m.request("")
			change(m, &r)
			before := m.state()
			_, _, err := m.Install(t.Context(), r)
			wantError(t, err, want)
			m.unchanged(before)
		})
	}
}

func TestAPortThatWasTakenMeanwhileIsLeft(t *testing.T) {
	m := newMachine(t)
	p := m.install(m.request(""))
	clear(m.active)
	l, err := net.Listen("tcp", p.Address())
	must(t, err)
	defer l.Close()
	if moved := m.install(m.request("")); moved.Port == p.Port || m.kubeconfig().Clusters[p.Context()].Server != "https://"+moved.Address() {
		t.Errorf("%+v, after %+v", moved, p)
	}
}

func TestContextsOfOneNameInTwoKubeconfigsHaveTwoProxies(t *testing.T) {
	m := newMachine(t)
	other := filepath.Join(m.home, "other")
	must(t, os.WriteFile(other, []byte(contexts), 0o600))
	first, second := m.install(m.request("")), m.install(Request{Files: []string{other}})
	if first.Unit == second.Unit || first.Port == second.Port {
		t.Errorf("%+v and %+v", first, second)
	}
	must(t, os.Remove(other))
	_, err := m.Remove(t.Context(), Request{Files: []string{other}, Context: "prod-kuberelay"})
	if all, _ := m.List(); err != nil || !slices.Equal(all, []Proxy{first}) {
		t.Errorf("after removing the one whose kubeconfig is gone: %+v, %v", all, err)
	}
}

func TestAContextWithoutUnitsIsRemoved(t *testing.T) {
	m := newMachine(t)
	m.install(m.request(""))
	must(t, os.RemoveAll(m.Units))
	_, err := m.Remove(t.Context(), m.request(""))
	if k := m.kubeconfig(); err != nil || k.CurrentContext != "prod" || k.Clusters["prod-kuberelay"] != nil {
		t.Errorf("%v, %+v", err, k)
	}
}

func TestState(t *testing.T) {
	m := newMachine(t)
	p := m.install(m.request(""))
	for _, step := range []struct{ stop, want string }{{"", "running"}, {p.service(), "starts at the first request"}, {p.socket(), "not listening"}} {
		delete(m.active, step.stop)
		if state, err := m.State(t.Context(), p); err != nil || !strings.HasPrefix(state, step.want) {
			t.Errorf("State() = %q, %v, want %q", state, err, step.want)
		}
	}
}

func TestSystemctlsComplaintIsPassedOn(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "systemctl"), []byte("#!/bin/sh\necho \"no bus for $1\" >&2; exit 1\n"), 0o700))
	t.Setenv("PATH", dir)
	t.Setenv("HOME", dir)
	u, err := Current()
	must(t, err)
	_, err = u.State(t.Context(), Proxy{})
	wantError(t, err, "no bus for --user). If this machine has systemd")
}

func TestRemovingNothingNeedsNoSystemd(t *testing.T) {
	m := newMachine(t)
	m.failAt = 1
	if p, err := m.Remove(t.Context(), m.request("")); err != nil || p.Kubeconfig != "" {
		t.Errorf("Remove() = %+v, %v, want that nothing is set up", p, err)
	}
}

func TestRemoveKeepsTheChosenNamespace(t *testing.T) {
	for name, tc := range map[string]struct{ current, added, original, want string }{
		"chosen in the added context":             {"dev", "shop", "team", "shop"},
		"cleared there":                           {"dev", "", "team", ""},
		"chosen in the original":                  {"dev", "team", "shop", "shop"},
		"but the added context is the one in use": {"prod-kuberelay", "team", "shop", "team"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			first := filepath.Join(m.home, "first") // gets the added context, while the original is in the other file
			must(t, os.WriteFile(first, nil, 0o600))
			r := Request{Files: []string{first, m.file}, Context: "prod"}
			p := m.install(r)
			_, err := userfile.EditKubeconfig(first, func(k *api.Config) { k.CurrentContext, k.Contexts[p.Context()].Namespace = tc.current, tc.added })
			must(t, err)
			_, err = userfile.EditKubeconfig(m.file, func(k *api.Config) { k.Contexts["prod"].Namespace = tc.original })
			must(t, err)

			before := m.state()
			must(t, os.WriteFile(first+".lock", nil, 0o600))
			_, err = m.Remove(t.Context(), r)
			wantError(t, err, "another program is changing")
			must(t, os.Remove(first+".lock"))
			m.unchanged(before)

			_, err = m.Remove(t.Context(), r)
			must(t, err)
			if got := m.kubeconfig().Contexts["prod"].Namespace; got != tc.want {
				t.Errorf("the namespace is %q, want %q", got, tc.want)
			}
		})
	}
}

func TestRemoveLeavesANamespaceThatItMustNotOrCannotChange(t *testing.T) {
	for name, locked := range map[string]bool{"the mark of v0.4.0 does not say what was chosen": false, "the original's file cannot be changed": true} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			first := filepath.Join(m.home, "first")
			must(t, os.WriteFile(first, nil, 0o600))
			r := Request{Files: []string{first, m.file}, Context: "prod"}
			p := m.install(r)
			_, err := userfile.EditKubeconfig(first, func(k *api.Config) {
				k.CurrentContext, k.Contexts[p.Context()].Namespace = "dev", "shop"
				if !locked {
					k.Contexts[p.Context()].Extensions = mark{Original: "prod"}.extensions()
				}
			})
			must(t, err)
			if locked {
				must(t, os.WriteFile(m.file+".lock", nil, 0o600))
			}
			p, err = m.Remove(t.Context(), r)
			must(t, err)
			if got := m.kubeconfig().Contexts["prod"].Namespace; got != "team" || locked != (p.Warning != "") {
				t.Errorf("the namespace is %q, and the warning %q", got, p.Warning)
			}
		})
	}
}

func TestContextsAndALazyInstall(t *testing.T) {
	m := newMachine(t)
	for _, name := range []string{"dev", "prod"} {
		r := m.request(name)
		r.Lazy = true
		if p := m.install(r); m.active[p.service()] || !m.active[p.socket()] {
			t.Errorf("active: %v, want only sockets", m.active)
		}
	}
	_, err := userfile.EditKubeconfig(m.file, func(k *api.Config) { delete(k.Contexts, "dev"); delete(k.Contexts, "dev-kuberelay") })
	must(t, err)
	for setUp, want := range map[bool]string{false: "asks lost prod taken taken-kuberelay", true: "dev prod"} {
		if got, err := m.Contexts(m.request(""), setUp); err != nil || strings.Join(got, " ") != want {
			t.Errorf("Contexts(%t) = %q, %v, want %s", setUp, got, err, want)
		}
	}
}

func TestMalformedKubeconfigIsExplained(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, []byte("some text"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := load([]string{file}); err == nil || !strings.HasPrefix(err.Error(), file+" is not a valid kubeconfig") {
		t.Errorf("the error is %v", err)
	}
}

func TestAProxyIsNotGivenAnotherFilesContextOfTheSameName(t *testing.T) {
	m := newMachine(t)
	other := filepath.Join(m.home, "other")
	must(t, os.WriteFile(other, []byte(strings.ReplaceAll(contexts, "bastion", "elsewhere")), 0o600))
	m.install(m.request("prod"))
	m.install(Request{Files: []string{m.file, other}, Context: "prod"})
	before := m.state()
	_, _, err := m.Install(t.Context(), Request{Files: []string{other, m.file}, Context: "prod"})
	wantError(t, err, "--kubeconfig")
	m.unchanged(before)
}
