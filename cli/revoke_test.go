package cli

import (
	"context"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestRevokeReadsATokenFromStandardInput(t *testing.T) {
	r, _ := requesting(t)
	name := "token:" + testdaemon.TokenMatch(testdaemon.BobToken).TokenSHA256[:8]
	for _, c := range []struct {
		input string
		code  int
		want  string
	}{
		{"", command.ExitFailure, "standard input: want one token"},
		{testdaemon.BobToken + "\n" + testdaemon.AliceToken, command.ExitFailure, "standard input: want one token"},
		{strings.Repeat("canary", 10000), command.ExitFailure, "at most 32 KiB"},
		{"canary\n", command.ExitFailure, "can match nobody on this host: no client has this token"},
		{"\ufeffBearer " + testdaemon.BobToken + "\r\n", 0, name + " is refused until the revocation is lifted"},
	} {
		cmd := programCommand(t, "kuberelay", "revoke", "-", "--control-socket", r.Path("control.sock"))
		cmd.Stdin = strings.NewReader(c.input)
		if got := execute(t, cmd); got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) || strings.Contains(got.stdout+got.stderr, "canary") {
			t.Errorf("%.30q: %+v, want %d and %q", c.input, got, c.code, c.want)
		}
	}
	if err := r.Get(testdaemon.Pods, testdaemon.BobToken); err == nil {
		t.Error("the token is still valid")
	}
}

func TestNoCommandEchoesASecret(t *testing.T) {
	token, _ := identify.NewToken()
	const other = "9f86d081884c7d659a2feaa0c55ad015"
	for _, args := range [][]string{
		{token}, {"deny", "1", token}, {"revoke", "alice", "--for", token}, {"can-i", token, "get", "pods"}, {"request", token},
		{"token", "--name", token}, {"status", other}, {other},
	} {
		if got := run(t, "kuberelay", args...); got.code == 0 || strings.Contains(got.stdout+got.stderr, token) || strings.Contains(got.stderr, other) {
			t.Errorf("%q: %+v", args, got)
		}
	}
}

// withNamesakes starts a daemon whose clients bob and local impersonate alice. It returns a func that runs revoke.
func withNamesakes(t *testing.T, stateFile string) (*testdaemon.Shared, func(args ...string) result) {
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Admin.ControlSocket = r.Path("control.sock")
		c.StateFile = stateFile
		testdaemon.ClientOf(c, "bob").Grants[0].Impersonate.User = "alice"
		testdaemon.ClientOf(c, "local").Grants[0].Impersonate.User = "alice"
	})
	return r, func(args ...string) result {
		return run(t, "kuberelay", append([]string{"revoke", "--control-socket", r.Path("control.sock")}, args...)...)
	}
}

func TestRevokeFailsWhileANamesakeIsServed(t *testing.T) {
	r, revoke := withNamesakes(t, filepath.Join(t.TempDir(), "state.json"))
	got := revoke("alice")
	flag := " --control-socket=" + r.Path("control.sock")
	if got.code != 1 || !strings.Contains(got.stdout, "\n  kuberelay revoke bob"+flag+"\n  kuberelay revoke local"+flag+"\n") {
		t.Errorf("%+v, want 1 and a command for each namesake", got)
	}
	if r.Get(testdaemon.Pods, testdaemon.AliceToken) == nil || r.Get(testdaemon.Pods, testdaemon.BobToken) != nil {
		t.Error("the client is served, or a namesake is refused")
	}
	if got := revoke("alice", "bob"); got.code != 1 || !strings.Contains(got.stderr, "still served as local:") {
		t.Errorf("%+v, want 1 and only the namesake that is left", got)
	}
	if got := revoke("alice", "bob", "local", "bob"); got.code != 0 || strings.Count(got.stdout, "\n") != 3 {
		t.Errorf("%+v, want 0 and a line for each name", got)
	}
	if got := revoke("alice", "bob", "--lift"); got.code != 0 || r.Get(testdaemon.Pods, testdaemon.BobToken) != nil {
		t.Errorf("%+v, want both to be lifted", got)
	}
}

func TestRevokeChangesNothingIfOneOfSeveralNamesIsInvalid(t *testing.T) {
	r, revoke := withNamesakes(t, filepath.Join(t.TempDir(), "state.json"))
	unknown, _ := identify.NewToken()
	for invalid, want := range map[string]string{"bbo": `no client "bbo"`, "": "a name is empty", unknown: "no client has this token"} {
		got := revoke("bob", invalid)
		if got.code != 1 || !strings.Contains(got.stderr, want) || !strings.Contains(got.stderr, "nothing was changed") {
			t.Errorf("%+v, want %q", got, want)
		}
		if strings.Contains(got.stderr, unknown) || r.Get(testdaemon.Pods, testdaemon.BobToken) != nil {
			t.Errorf("%+v: the token is shown, or bob is refused", got)
		}
	}
	revoke("bob")
	if got := revoke("bob", "bbo", "--lift"); got.code != 1 || r.Get(testdaemon.Pods, testdaemon.BobToken) == nil {
		t.Errorf("%+v, want bob to stay refused", got)
	}
}

func TestRevokeFailsWithoutAStateFile(t *testing.T) {
	r, revoke := withNamesakes(t, "")
	if got := revoke("bob"); got.code != 1 || !strings.Contains(got.stderr, "not saved") || r.Get(testdaemon.Pods, testdaemon.BobToken) == nil {
		t.Errorf("%+v, want a revocation that is not saved", got)
	}
	if got := revoke("bob", "--lift"); got.code != 0 {
		t.Errorf("the lift: %+v", got)
	}
}

func TestRevokeWarnsOfCredentialsThatPeersDidNotGet(t *testing.T) {
	for unshared, want := range map[int]string{
		0: `^$`,
		1: `^Warning: .* no room for 1 recorded credential\. .* repeat the command there\.\n$`,
		7: `^Warning: .* no room for 7 recorded credentials\. `,
	} {
		process := newOperated(t, admin.Status{}, nil, func(ops *admin.Operations) {
			ops.Order = func(_ context.Context, o admin.RevokeOrder) (admin.Revoked, error) {
				return admin.Revoked{Client: o.Client, Unshared: unshared}, nil
			}
		})
		got := process.execute(t, "revoke", "ci")
		if got.code != 0 || !strings.Contains(got.stdout, "ci is refused") {
			t.Errorf("%d unshared: %+v, want a revocation", unshared, got)
		}
		if !regexp.MustCompile(want).MatchString(got.stderr) {
			t.Errorf("%d unshared: standard error has %q, want %q", unshared, got.stderr, want)
		}
	}
}

func TestRevokeSaysWhatANameDoesNotCover(t *testing.T) {
	const cutoff = "certificate:202701081504552bd806c97f0e00af1a1fc3328fa763a9@c240d4ed"
	beside := func(peer admin.HostEffect) *admin.Hosts {
		peer.Host = "b"
		return &admin.Hosts{Applied: []admin.HostEffect{{Host: "a"}, peer}}
	}
	current, outdated := beside(admin.HostEffect{}), beside(admin.HostEffect{Outdated: true})
	for _, c := range []struct {
		done admin.Revoked
		code int
		want string
	}{
		{admin.Revoked{Client: "bob", Omitted: admin.Omissions{{Credential: "commonName:job", Client: "nightly"}}}, 1, "  kuberelay revoke nightly FLAG    # it has commonName:job\n"},
		{admin.Revoked{Client: "uid:1001", UnixUser: "ann"}, 0, "uid:1001 is the Unix user ann.\n"},
		{admin.Revoked{Client: "uid:1001", UnixUser: "ann", Hosts: current}, 0, "stands for the Unix user ann, whichever uid"},
		{admin.Revoked{Client: "uid:1001", Hosts: current}, 0, "Every host refuses that number"},
		{admin.Revoked{Client: "uid:1001", Hosts: beside(admin.HostEffect{OtherAccount: "bob"})}, 1, `on b, uid:1001 is the Unix user "bob"`},
		{admin.Revoked{Client: "dev/ann", Similar: "dev/Ann"}, 1, "who you mean: kuberelay revoke dev/Ann FLAG"},
		{admin.Revoked{Client: "uid:1001", Hosts: outdated}, 0, "on b is v0.15.0 or earlier, and refuses whoever has that number"},
		{admin.Revoked{Client: "dev/ann", Hosts: outdated}, 0, "on b is v0.15.0 or earlier, and does not follow"},
		{admin.Revoked{Client: cutoff, Hosts: outdated}, 1, "has no effect on b until"},
		{admin.Revoked{Client: "bob", Hosts: beside(admin.HostEffect{Mistimed: true})}, 1, "b still serves bob, because by its clock"},
	} {
		process := newOperated(t, admin.Status{}, nil, func(ops *admin.Operations) {
			ops.Order = func(context.Context, admin.RevokeOrder) (admin.Revoked, error) { return c.done, nil }
		})
		got := process.execute(t, "revoke", c.done.Client)
		want := strings.Replace(c.want, "FLAG", "--control-socket="+process.socket, 1)
		if got.code != c.code || !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("%+v, want %d and %q", got, c.code, want)
		}
	}
}
