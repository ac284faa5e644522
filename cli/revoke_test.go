package cli

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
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
		{"", exitFailure, "standard input: want one token"},
		{testdaemon.BobToken + "\n" + testdaemon.AliceToken, exitFailure, "standard input: want one token"},
		{strings.Repeat("canary", 10000), exitFailure, "at most 32 KiB"},
		{"canary\n", exitFailure, "can match nobody on this host: no client has this token"},
		{"\ufeffBearer " + testdaemon.BobToken + "\r\n", 0, name + " is refused until the revocation is lifted"},
	} {
		cmd := command(t, "kuberelay", "revoke", "-", "--control-socket", r.Path("control.sock"))
		cmd.Stdin = strings.NewReader(c.input)
		if got := execute(t, cmd); got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) || strings.Contains(got.stdout+got.stderr, "canary") {
			t.Errorf("%.30q: %+v, want %d and %q", c.input, got, c.code, c.want)
		}
	}
	if err := r.Get(testdaemon.Pods, testdaemon.BobToken); err == nil {
		t.Error("the token is still valid")
	}
	for revoked, want := range map[string]string{"oidc:https://x#ann": "its subject is revoked", "uid:1": "its user is revoked"} {
		if tokenOwnerNote(revoked, revoked) != "" || !strings.Contains(tokenOwnerNote("Bearer x", revoked), want) {
			t.Errorf("%s is explained with %q", revoked, tokenOwnerNote("Bearer x", revoked))
		}
	}
}

func TestNoCommandEchoesASecret(t *testing.T) {
	token, _ := identify.NewToken()
	const other = "9f86d081884c7d659a2feaa0c55ad015"
	for _, args := range [][]string{
		{token}, {"revoke", "alice", token}, {"revoke", "alice", "--for", token}, {"can-i", token, "get", "pods"}, {"request", token},
		{"token", "--name", token}, {"status", other}, {other},
	} {
		if got := run(t, "kuberelay", args...); got.code == 0 || strings.Contains(got.stdout+got.stderr, token) || strings.Contains(got.stderr, other) {
			t.Errorf("%q: %+v", args, got)
		}
	}
}

func TestTheOutputNamesTheEffectAtEachHost(t *testing.T) {
	path := filepath.Join(t.TempDir(), "output")
	out, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	hosts := &admin.Hosts{Applied: []admin.HostEffect{{Host: "a", Ended: 4, Open: 1, Used: true}, {Host: "b", Unknown: true}}, Silent: []string{"c", "10.1.0.4:7946"}}
	if err := writeHosts(streams{out: out, err: out}, hosts, describeDrainOnHost); err != nil {
		t.Fatal(err)
	}
	want := `  host a (here): watches and logs that leave it: 4; other requests and sessions still open: 1; still used, as no other API server is available
  host b: not in its configuration; applies once it is
warning: no response from c, 10.1.0.4:7946. `
	if got := read(t, path); !strings.HasPrefix(got, want) {
		t.Errorf("%s\nwant\n%s", got, want)
	}
	if got := describeRevocation(admin.Revoked{Client: "dev/ann", Hosts: hosts, Unseen: true}); strings.Contains(got, "nothing open") || !strings.Contains(got, "lately on these hosts") {
		t.Errorf("with gossip: %s", got)
	}
}

func TestRevokeNamesTheNamesakesOfAClient(t *testing.T) {
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Admin.ControlSocket = r.Path("control.sock")
		testdaemon.ClientOf(c, "bob").Grants[0].Impersonate.User = "alice"
		testdaemon.ClientOf(c, "local").Grants[0].Impersonate.User = "alice"
	})
	got := execute(t, command(t, "kuberelay", "revoke", "alice", "--control-socket", r.Path("control.sock")))
	flag := " --control-socket=" + r.Path("control.sock")
	if got.code != 0 || !strings.Contains(got.stdout, "\n  kuberelay revoke bob"+flag+"\n  kuberelay revoke local"+flag+"\n") {
		t.Errorf("%+v, want 0 and a command for each namesake", got)
	}
	if err := r.Get(testdaemon.Pods, testdaemon.BobToken); err != nil {
		t.Errorf("a namesake is refused: %v", err)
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
	for want, done := range map[string]admin.Revoked{
		"  kuberelay revoke nightly FLAG    # it has commonName:job\n": {Client: "bob", Omitted: "commonName:job nightly"},
		"On this host, uid:1001 is the user ann.\n":                    {Client: "uid:1001", UnixUser: "ann"},
		"as in kuberelay revoke ann FLAG, and lift":                    {Client: "uid:1001", UnixUser: "ann", Hosts: &admin.Hosts{}},
	} {
		process := newOperated(t, admin.Status{}, nil, func(ops *admin.Operations) {
			ops.Order = func(context.Context, admin.RevokeOrder) (admin.Revoked, error) { return done, nil }
		})
		got := process.execute(t, "revoke", done.Client)
		want = strings.Replace(want, "FLAG", "--control-socket="+process.socket, 1)
		if (got.code != 0) != (done.Omitted != "") || !strings.Contains(got.stdout+got.stderr, want) || strings.Contains(got.stdout, "Every host") != (done.Hosts != nil) {
			t.Errorf("%+v, want %q", got, want)
		}
	}
}
