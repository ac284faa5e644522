package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
)

// operated is a process that operators ask: its control socket is real.
type operated struct {
	socket string
	done   chan string
}

func newOperated(t *testing.T, status admin.Status, err error, edits ...func(*admin.Operations)) *operated {
	t.Helper()
	o := &operated{socket: filepath.Join(t.TempDir(), "admin.sock"), done: make(chan string, 10)}
	options := admin.ControlOptions{
		Status: func() admin.Status { return status }, Ready: func() error { return nil },
		Registry: admin.NewMetrics(admin.Build{}).Registry(),
		Operations: admin.Operations{
			Reload: func(context.Context, bool) ([]string, error) {
				o.done <- "reload"
				return []string{"client bob added", "listener team changed"}, err
			},
			Compare: func(file string) (admin.Preview, error) {
				if strings.Contains(file, "uid: 1002") {
					return admin.Preview{}, err
				}
				return admin.Preview{Permissions: []string{"bob: may now use cluster prod (policy p)"}}, err
			},
			Drain: func(cluster, upstream string, on bool) (admin.DrainEffect, error) {
				o.done <- fmt.Sprintf("drain %s %s %v", cluster, upstream, on)
				only := upstream == "only:6443"
				return admin.DrainEffect{Unchanged: only && !on, StillUsed: only && on}, err
			},
			DrainHost: func(_ context.Context, on bool) (admin.HostDrain, error) {
				return admin.HostDrain{Unchanged: !on, Unsaved: on}, err
			},
			Order: func(_ context.Context, r admin.RevokeOrder) (admin.Revoked, error) {
				if r.Lift {
					o.done <- "unrevoke " + r.Client
					return admin.Revoked{Client: r.Client, Unchanged: r.Client != "alice"}, err
				}
				o.done <- fmt.Sprintf("revoke %s %v %q", r.Client, time.Until(r.Until).Round(time.Hour), r.Reason)
				return admin.Revoked{Client: r.Client, Until: r.Until, Cut: len(r.Client) - 1, Unseen: strings.Contains(r.Client, "/")}, err
			},
		},
	}
	for _, edit := range edits {
		edit(&options.Operations)
	}
	control, newErr := admin.NewControl(options)
	if newErr != nil {
		t.Fatal(newErr)
	}
	l, listenErr := net.Listen("unix", o.socket)
	if listenErr != nil {
		t.Fatal(listenErr)
	}
	served := make(chan error, 1)
	go func() { served <- control.Serve(l) }()
	t.Cleanup(func() {
		if err := errors.Join(control.Shutdown(context.Background()), <-served); err != nil {
			t.Errorf("control socket: %v", err)
		}
	})
	return o
}

func (o *operated) execute(t *testing.T, args ...string) result {
	t.Helper()
	return run(t, "kuberelay", append(args, "--control-socket", o.socket)...)
}

func TestOperatorsCommands(t *testing.T) {
	o := newOperated(t, admin.Status{}, nil)
	for _, tc := range []struct {
		args []string
		done string
		want string // all of standard output, or a regular expression: ^…$
	}{
		{[]string{"reload"}, "reload", "Reloaded:\n  client bob added\n  listener team changed\n" +
			"A new client may need new roles in the cluster: kuberelay rbac prints them.\n"},
		{[]string{"drain", "prod", "a:6443"}, "drain prod a:6443 true", "a:6443 of cluster prod is draining: it gets no new requests while another one is available.\n"},
		{[]string{"drain", "prod", "https://a:6443"}, "drain prod a:6443 true", "a:6443 of cluster prod is draining: it gets no new requests while another one is available.\n"},
		{[]string{"undrain", "prod", "a:6443"}, "drain prod a:6443 false", "a:6443 of cluster prod is used again.\n"},
		{[]string{"revoke", "a", "--for=24h"}, `revoke a 24h0m0s ""`, `^Client a is refused until \d{4}-\d\d-\d\dT[\d:]{8}\S+; it had nothing open\.\n$`},
		{[]string{"revoke", "al", "--for=1h", "--reason=lost"}, `revoke al 1h0m0s "lost"`, `^.*; 1 open request or stream was ended\.\n$`},
		{[]string{"revoke", "alice", "--for=1h"}, `revoke alice 1h0m0s ""`, `^.*; 4 open requests and streams were ended\.\n$`},
		{[]string{"revoke", "alice", "--lift"}, "unrevoke alice", "Client alice has access again, unless another revocation applies.\n"},
		{[]string{"undrain", "prod", "only:6443"}, "drain prod only:6443 false", "only:6443 of cluster prod was not draining; nothing changed.\n"},
		{[]string{"revoke", "bob", "--lift"}, "unrevoke bob", "Client bob was not revoked; nothing changed. A token, certificate or uid is lifted by its own name: see kuberelay status.\n"},
	} {
		t.Run(strings.Join(tc.args, " "), func(t *testing.T) {
			r := o.execute(t, tc.args...)
			if r.code != 0 || r.stderr != "" || !same(tc.want, r.stdout) {
				t.Errorf("%+v, want 0 and %q", r, tc.want)
			}
			if got := receive(t, "operation", o.done); got != tc.done {
				t.Errorf("did %q, want %q", got, tc.done)
			}
		})
	}
	const warning = "warning: only:6443 of cluster prod is draining, but is still used: no other API server of the cluster is available.\n"
	if r := o.execute(t, "drain", "prod", "only:6443"); r != (result{0, "", warning}) {
		t.Errorf("drain of the only server: %+v, want 0 and %q", r, warning)
	}
}

func TestOperatorsCommandsThatAreRefused(t *testing.T) {
	for _, tc := range []struct {
		name string
		args []string
		err  error
		want string
	}{
		{"a file with problems", []string{"reload"}, errors.Join(errors.New("k.yaml:3: a"), errors.New("k.yaml:4: b")), "error: k.yaml:3: a\nerror: k.yaml:4: b\n"},
		{"a name that is not there", []string{"drain", "prod", "x"}, &admin.NotFoundError{Kind: "cluster", Name: "prod", Have: []string{"dev"}}, "error: there is no cluster \"prod\"; there is dev\n"},
		{"a client that is not there", []string{"revoke", "eve"}, &admin.NotFoundError{Kind: "client", Name: "eve"}, "error: there is no client \"eve\"\n"},
		{"a revocation that cannot be lifted", []string{"revoke", "eve", "--lift"}, errors.New("state file: disk full"), "error: state file: disk full\n"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			o := newOperated(t, admin.Status{}, tc.err)
			if r := o.execute(t, tc.args...); r != (result{command.ExitFailure, "", tc.want}) {
				t.Errorf("%+v, want 1 and %q", r, tc.want)
			}
		})
	}
}

func TestNotRunningIsExitCode4(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "none")
	for _, args := range [][]string{{"status"}, {"status", "--watch"}, {"reload"}, {"drain", "c", "u"}, {"undrain", "c", "u"}, {"revoke", "a"}} {
		r := run(t, "kuberelay", append(args, "--control-socket", socket)...)
		if r.code != control.ExitNotRunning || r.stdout != "" || !strings.HasPrefix(r.stderr, "error: there is no socket "+socket+": kuberelay is not running, or uses another one (--config, --control-socket") {
			t.Errorf("%q: %+v, want exit code 4 and why", args, r)
		}
	}
}

func TestTheConfigurationFileNamesTheSocket(t *testing.T) {
	o := newOperated(t, admin.Status{}, nil)
	dir := t.TempDir()
	for _, tc := range []struct {
		name, file string
		code       int
		want       string // in standard error
	}{
		{"a file that has become invalid otherwise", "admin: {controlSocket: " + o.socket + "}\nclients: [{nonsense: 1}]\n", 0, ""},
		{"a file that begins with an empty document", "---\n---\nadmin: {controlSocket: " + o.socket + "}\n", 0, ""},
		{"a file without a socket", "admin: {address: '127.0.0.1:1'}\n", 1, "does not set admin.controlSocket"},
		{"a file that is not valid YAML", "admin: {", 1, "error: --config: " + filepath.Join(dir, "k.yaml") + ": line 1: "},
		{"a wrong indentation far below", "admin:\n  a: 1\n  b:\n    c: 1\n    d: 1\n   e: 1\n", 1, ": line 6: "},
		{"the way around such a file", "admin: {", 1, "without that file, pass --control-socket"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			path := filepath.Join(dir, "k.yaml")
			write(t, path, tc.file)
			r := run(t, "kuberelay", "reload", "--config", path)
			if r.code != tc.code || !strings.Contains(r.stderr, tc.want) {
				t.Errorf("%+v, want %d and %q", r, tc.code, tc.want)
			}
		})
	}
	r := run(t, "kuberelay", "reload", "--config", filepath.Join(dir, "none"))
	if want := "error: --config: open " + filepath.Join(dir, "none") + ": no such file or directory\n"; r != (result{1, "", want}) {
		t.Errorf("%+v, want %q", r, want)
	}
	if r := o.execute(t, "reload", "--config=/nonexistent"); r.code != 0 {
		t.Errorf("%+v, want --control-socket to win", r)
	}
}

func TestOperatorsCommandsComplete(t *testing.T) {
	o := newOperated(t, admin.Status{
		Clusters: []admin.ClusterStatus{
			{Name: "prod", Upstreams: []admin.UpstreamStatus{{ID: "a:6443"}, {ID: "b:6443"}}},
			{Name: "dev", Upstreams: []admin.UpstreamStatus{{ID: "c:6443"}}},
		},
		Clients: []admin.ClientStatus{{Name: "alice"}, {Name: "bob", Revoked: true}},
	}, nil)
	for _, tc := range []struct {
		args []string
		want string
	}{
		{[]string{"drain"}, "prod\ndev\n:4\n"},
		{[]string{"undrain", "prod"}, "a:6443\nb:6443\n:4\n"},
		{[]string{"drain", "prod", "a:6443"}, ":4\n"},
		{[]string{"revoke"}, "alice\n:4\n"},
		{[]string{"revoke", "--lift"}, "bob\n:4\n"},
		{[]string{"revoke", "alice"}, ":4\n"},
	} {
		args := append([]string{cobra.ShellCompRequestCmd, tc.args[0], "--control-socket", o.socket}, append(tc.args[1:], "")...)
		if r := run(t, "kuberelay", args...); r.stdout != tc.want {
			t.Errorf("%q: %q, want %q", tc.args, r.stdout, tc.want)
		}
	}
	none := filepath.Join(t.TempDir(), "none")
	if r := run(t, "kuberelay", cobra.ShellCompRequestCmd, "drain", "--control-socket", none, ""); r.stdout != ":4\n" {
		t.Errorf("without a process: %q, want nothing", r.stdout)
	}
}
