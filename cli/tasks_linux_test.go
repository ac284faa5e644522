//go:build slow

package cli

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// team is two running hosts, and a directory for the users' kubeconfigs.
type team struct {
	teamHost   // the first host
	second     teamHost
	stop       func() // stops the first host
	stopSecond func()
	files      string
}

func newTeam(t *testing.T) team {
	first, second := newUserHosts(t)
	m := team{first, second, first.start(), second.start(), t.TempDir()}
	first.awaitStatus("alive .* same", true)
	second.awaitStatus("alive .* same", true)

	// This ssh runs the command for the second host, whose files are in another directory.
	program := programCommand(t, "kuberelay")
	var environment string
	for _, variable := range program.Env {
		environment += message.ShellWord(variable) + " "
	}
	noError(t, os.Symlink(program.Path, m.file("kuberelay")))
	write(t, m.file("ssh"), fmt.Sprintf(`#!/bin/sh
[ "$1" = %s ] || exit 255
exec env %s %s/$(echo "$2" | sed 's|%s|%s|')
`, second.address, environment, m.files, first.dir, second.dir))
	noError(t, os.Chmod(m.file("ssh"), 0o700))
	return m
}

func (m team) file(name string) string { return filepath.Join(m.files, name) }

func (m team) writing(name string) string { return " --write-kubeconfig=" + m.file(name) }

func (m team) update(code int, pattern, flags string) string {
	m.t.Helper()
	return m.expect(code, pattern, "hosts update --ssh="+m.file("ssh")+" "+flags)
}

// want checks the status code that a kubeconfig gets at each host.
func (m team) want(kubeconfig string, first, second int) {
	m.t.Helper()
	for address, want := range map[string]int{m.address: first, m.second.address: second} {
		c := configOf(m.t, m.file(kubeconfig))
		c.Host = strings.Replace(c.Host, m.address, address, 1)
		if got, body := askWith(m.t, c, http.MethodGet, "/version"); got != want {
			m.t.Errorf("%s gets %d at %s, want %d: %s", kubeconfig, got, address, want, body)
		}
	}
}

func wantNoFile(t *testing.T, path string) {
	t.Helper()
	if _, err := os.Lstat(path); err == nil {
		t.Errorf("%s exists", path)
	}
}

func TestAUserIsAddedReissuedAndOffboarded(t *testing.T) {
	for auth, afterReissue := range map[string]int{"certificate": 200, "token": 401} {
		t.Run(auth, func(t *testing.T) {
			m := newTeam(t)
			add := "users add carol --auth=" + auth
			output := m.expect(0, `(?s)kuberelay hosts update.*resourceNames: \[alice, dave, carol\]`, add+m.writing("first"))
			m.want("first", 200, 401)
			output += m.update(0, `(?s)clients added: carol.*: updated\nThis host agrees`, "")
			m.want("first", 200, 200)
			info, err := os.Stat(m.file("first"))
			if err != nil || info.Mode() != 0o600 || !strings.Contains(read(t, m.file("first")), m.second.address) {
				t.Errorf("the kubeconfig is not private, or lacks the second host: %v, %v", info, err)
			}
			m.expect(0, `\ncarol +prod +read-only +impersonation +carol`, "users list")

			m.expect(1, "first exists, so nothing was changed", "users reissue carol"+m.writing("first"))
			m.want("first", 200, 200)
			m.expect(0, "is refused until", "revoke carol --for=1h")
			output += m.expect(0, `(?s)Revoked `+auth+`:.*host `+m.second.address+`: .*the name carol is still revoked`, "users reissue carol"+m.writing("second"))
			m.expect(0, "has access again", "revoke carol --lift")
			m.want("first", 401, 401)
			m.want("second", 200, afterReissue)
			m.update(0, "updated", "")
			m.want("second", 200, 200)

			m.expect(0, `(?s)Revoked carol, `+auth+`:.*hosts update.*delete the user "carol" from its role bindings`, "users remove carol --revoke")
			m.want("second", 401, 401)
			m.expect(0, "has access again", "revoke carol --lift") // the second host still has the client
			m.want("second", 401, 401)
			m.expect(0, "Added carol", add+m.writing("third"))
			m.update(0, "updated", "")
			m.want("first", 401, 401)
			m.want("second", 401, 401)
			m.want("third", 200, 200)
			wantNone(t, output, "kuberelay_", "PRIVATE KEY", "client-key-data", "BUNDLE")
		})
	}
}

func TestReissueSaysWhatMayStillWork(t *testing.T) {
	m := newTeam(t)
	m.expect(0, `(?s)Revoked all earlier certificates.*a stolen SSH key still reaches`, "users reissue alice"+m.writing("first"))
	m.want("first", 200, 200)
	m.replaceIn("config.yaml", `{unixUser: "dave"}`, `{tokenSHA256: "`+strings.Repeat("1", 64)+`"}`)
	write(t, m.path("clients.crt"), read(t, m.path("authority.crt"))+string(pki.NewAuthority("company").PEM))
	m.replaceIn("config.yaml", `clientCAFile: "`+m.path("authority.crt"), `clientCAFile: "`+m.path("clients.crt"))
	m.expect(0, "Reloaded", "reload")
	m.expect(1, `none is on record, and a listener accepts those of another CA`, "users reissue dave --auth=token"+m.writing("dave"))
	paused := m.issue("--client=alice")
	m.expect(0, "is refused until", "revoke --for=1h "+paused)
	stolen := m.issue("--client=alice")
	m.expect(0, "is refused", "revoke --reason=ticket-1234 "+stolen)
	write(t, m.path("certificates/1f.json"), "{")
	m.expect(1, `(?s)may still work.*1f.json is damaged`, "users reissue alice"+m.writing("second"))
	m.want("first", 401, 401)
	m.want("second", 200, 200)
	wantNone(t, m.expect(1, paused, "certificates"), "revoked until")
	if !strings.Contains(read(t, m.path("state.json")), "ticket-1234") {
		t.Error("the reason of an earlier revocation is lost")
	}
	m.second.expect(0, stolen+` .*until lifted \(of alice\)`, "status")
	m.stopSecond()
	m.expect(1, `(?s)no response from .*\n  kuberelay revoke alice --config.*Removed alice.*1f.json is damaged`, "users remove alice --revoke")
}

func TestNothingIsRevokedOrSentFromAStoppedOrJoinedHost(t *testing.T) {
	m := newTeam(t)
	m.expect(0, "Added", "users add ci --auth=token"+m.writing("ci"))
	m.update(0, "updated", "")
	m.stop()
	before := read(t, m.path("config.yaml"))
	for _, command := range []string{"users reissue ci" + m.writing("new"), "users remove ci --revoke", "hosts update --ssh=false"} {
		m.expect(control.ExitNotRunning, "only a running kuberelay", command)
		m.second.expect(1, "the CA key is not on this host", command)
	}
	wantNone(t, m.second.expect(1, "the CA key is not on this host", "users add job --auth=token"+m.writing("new")), "ClusterRole")
	wantNoFile(t, m.file("new"))
	if read(t, m.path("config.yaml")) != before || read(t, m.second.path("config.yaml")) != before {
		t.Error("a configuration has changed")
	}
}

func TestHostsUpdateSendsNothingThatThisHostRefuses(t *testing.T) {
	m := newTeam(t)
	m.replaceIn("config.yaml", "/prod.token", "/missing.token")
	wantNone(t, m.update(1, "no host was updated", ""), "Sending")
	m.replaceIn("config.yaml", "/missing.token", "/prod.token")

	good := read(t, m.second.path("prod.kubeconfig"))
	m.replaceIn("prod.kubeconfig", "kind: Config", "kind: [")
	m.update(1, "prod.kubeconfig is damaged, so it is not sent", "")
	if read(t, m.second.path("prod.kubeconfig")) != good {
		t.Error("the damaged kubeconfig was sent")
	}
	m.update(1, "there is no host", "typo.example.org")
	m.expect(command.ExitUsage, "--ssh is empty", "hosts update --ssh=")
}

func TestHostsUpdateRotatesTheCAAndTheGossipKey(t *testing.T) {
	m := newTeam(t)
	write(t, m.path("gossip.key"), expectRun(t, 0, "", "gossip-key").stdout)
	m.expect(0, "kuberelay hosts update --new-authority", "renew --new-authority")
	m.update(1, "(?s)add --new-authority.*: failed", "")
	m.update(0, "This host agrees", "--new-authority")
	for _, name := range []string{"gossip.key", "authority.crt"} {
		if read(t, m.path(name)) != read(t, m.second.path(name)) {
			t.Errorf("the second host has another %s", name)
		}
	}
	m.expect(0, "1. Update the other hosts", "renew")
}

func TestAHostThatUndoesItsRemovalGetsNoBundle(t *testing.T) {
	m := newTeam(t)
	remove := "hosts remove " + m.second.address
	m.second.expect(0, "Before you rotate any secret, repeat this", remove)
	m.update(0, "no other host", "")
	wantNone(t, m.expect(0, "is removed", remove), "repeat this")
	m.second.expect(0, "(?s)belongs to the installation again.*hosts add --replace", remove+" --undo")
	wantNone(t, m.update(1, "is known from gossip, but is not in", ""), "Sending")
	m.expect(0, "Wrote the bundle", "hosts add --replace "+m.second.address)
	m.update(0, "updated", "")
}

func TestHostsAddPrintsStepsOnlyForAFile(t *testing.T) {
	first, second := newUserHosts(t)
	first.expect(0, "Copy the bundle", "hosts add --replace "+second.address)
	piped := runProcess(t, "hosts", "add", "--replace", second.address, "--config="+first.path("config.yaml"))
	if piped.code != 0 || strings.Count(piped.stderr, "\n") != 1 {
		t.Errorf("into a pipe: exit code %d, and %s", piped.code, piped.stderr)
	}
}

func TestANewUsersKubeconfigNamesTheRightListenerAndCluster(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{UID: "prod"})
	staging := fakeapi.New(t, fakeapi.Options{UID: "staging"})
	for _, server := range []*fakeapi.Server{s, staging} {
		server.Handle(whoami, fakeapi.WhoAmI("system:serviceaccount:kube-system:kuberelay"))
	}
	h := team{teamHost: teamHost{issuingHost{t, t.TempDir()}, loopbackNetwork(t) + "2"}, files: t.TempDir()}
	expectRun(t, 0, "", "init", allowInit(s), "--dir="+h.dir, "--users=alice")
	h.expect(0, "no other host", "hosts update")
	h.expect(1, "for a single machine", "hosts update b")
	wantNone(t, h.expect(1, "kuberelay init --host=NAME", "users add carol --auth=certificate"+h.writing("carol")), "ClusterRole")
	wantNoFile(t, h.file("carol"))
	h.expect(0, "works only on this machine", "users add local --auth=token"+h.writing("local"))

	expectRun(t, 0, "", "init", "--host="+h.address, "--dir="+h.dir)
	h.expect(0, "Added", "clusters add staging "+allowInit(staging))
	for _, auth := range []string{"certificate", "token"} {
		wantNone(t, h.expect(0, "Wrote", "users add "+auth+" --cluster=staging --auth="+auth+h.writing(auth)), "only on this machine")
		k := clientcmd.GetConfigFromFileOrDie(h.file(auth))
		if k.CurrentContext != "staging" || !strings.HasPrefix(k.Clusters["prod"].Server, "https://"+h.address+":") {
			t.Errorf("%s: the context is %s, and prod is at %s", auth, k.CurrentContext, k.Clusters["prod"].Server)
		}
		h.expect(0, "already has: kubectl --context=prod", "users add "+auth+" --cluster=prod")
	}
}

func TestAUserWhoseRolesCannotBePrintedLeavesNothing(t *testing.T) {
	first, _ := newUserHosts(t)
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	noError(t, err)
	defer full.Close()
	file, before := filepath.Join(t.TempDir(), "carol"), read(t, first.path("config.yaml"))
	cmd := programCommand(t, "kuberelay", "users", "add", "carol", "--auth=certificate", "--write-kubeconfig="+file, "--config="+first.path("config.yaml"))
	var stderr strings.Builder
	cmd.Stdout, cmd.Stderr = full, &stderr
	if cmd.Run() == nil || !strings.Contains(stderr.String(), "rolled back") || read(t, first.path("config.yaml")) != before {
		t.Errorf("the user was added: %s", &stderr)
	}
	wantNoFile(t, file)
	wantNoFile(t, first.path("certificates"))
	wantNoFile(t, first.path("config.yaml.renewed"))
}
