//go:build slow

package recordings

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// ssh stands in for ssh and for the line in authorized_keys. Each host's /var/log/kuberelay is a directory in $HOSTS.
const ssh = `#!/bin/sh
host=$1; shift
SSH_ORIGINAL_COMMAND="$*" exec rrsync -ro "$HOSTS/$host/"
`

// recordShell has a host record a shell with an output, and returns the shell's ID.
func recordShell(host *testdaemon.Shared, output string) string {
	frame := string([]byte{0x82, byte(1 + len(output)), 1}) + output
	host.Handle(testdaemon.PodExec, fakeapi.Upgrade(frame))
	w := host.Connect("proxy")
	w.Send(testdaemon.Lines("GET " + testdaemon.PodExec + "?command=sh HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken) + testdaemon.WebSocket))
	w.Receive("GET")
	w.Expect(frame)
	id := host.Daemon.Status().Shells[0].ID
	w.Conn.Close()
	host.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.AuditID == id })
	return id
}

func TestTheManualsRecipeForAnArchive(t *testing.T) {
	needProgram(t, "rsync")
	needProgram(t, "rrsync")
	manual, err := os.ReadFile("../../docs/recordings.md")
	check(t, err)
	_, section, _ := strings.Cut(string(manual), "## Archive audit logs and recordings\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1)
	if len(blocks) != 2 {
		t.Fatalf("%d blocks, want the script and its use", len(blocks))
	}
	bin, hosts, archive := filepath.Dir(kuberelay(t)), t.TempDir(), t.TempDir()
	check(t, os.WriteFile(filepath.Join(bin, "kuberelay-pull"), []byte(blocks[0][1]), 0o700))
	check(t, os.WriteFile(filepath.Join(bin, "ssh"), []byte(ssh), 0o700))
	run := func(want string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", strings.ReplaceAll(blocks[1][1], "/srv/kuberelay", archive))
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "HOSTS="+hosts, "RSYNC_RSH="+filepath.Join(bin, "ssh"))
		if out, err := cmd.CombinedOutput(); err != nil || !regexp.MustCompile("(?s)"+want).Match(out) {
			t.Fatalf("%v, want %q in\n%s", err, want, out)
		}
	}
	start := func(name string) *testdaemon.Shared {
		host := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
			c.Recording.Directory = r.Path("sessions")
			testdaemon.ClientOf(c, "alice").Grants[0].Record = true
		})
		check(t, os.Link(host.Path("audit"), host.Path("audit.jsonl")))
		check(t, os.Symlink(host.Dir, filepath.Join(hosts, name)))
		return host
	}
	a, b := start("host-a"), start("host-b")
	recordShell(a, "DROP TABLE one\n")
	id := recordShell(b, "DROP TABLE two\n")
	run("2 intact, 0 still running, 2 confirmed.*TABLE one.*TABLE two")

	// One host goes on and rotates its log. On the other, somebody removes the traces of a shell.
	recordShell(a, "DROP TABLE three\n")
	check(t, os.Rename(a.Path("audit.jsonl"), a.Path("audit.jsonl.1")))
	a.File("audit.jsonl", "{}\n")
	b.File("audit.jsonl", "{}\n")
	recorded, err := os.ReadFile(b.Path("sessions/" + id + ".cast"))
	check(t, err)
	b.File("sessions/"+id+".cast", strings.Replace(string(recorded), "DROP", "SHOW", 1))
	run("3 intact, 0 still running, 3 confirmed.*TABLE one.*DROP TABLE two.*TABLE three")
	if old, _ := filepath.Glob(filepath.Join(archive, "*/*.old")); len(old) != 1 || !strings.Contains(old[0], "host-b") {
		t.Errorf("earlier audit logs: %q, want only the one that was overwritten", old)
	}
}
