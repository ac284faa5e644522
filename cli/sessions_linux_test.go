package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode"

	agelib "filippo.io/age"
	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/execsession"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// bastion is a daemon that records alice's shells, and not carol's.
type bastion struct {
	*testdaemon.Shared
	t *testing.T
}

func newBastion(t *testing.T, recipients ...string) bastion {
	return bastion{testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Admin.ControlSocket = r.Path("control")
		c.Recording.Directory, c.Recording.Recipients = r.Path("sessions"), recipients
		testdaemon.ClientOf(c, "alice").Grants[0].Record = true
	}), t}
}

// shell opens an exec in which the pod writes an output, and returns it with its ID.
func (b bastion) shell(token, query, output string) (*testdaemon.Wire, string) {
	b.t.Helper()
	frame := string([]byte{0x82, byte(1 + len(output)), 1}) + output
	b.Servers[0].Handle(testdaemon.PodExec, fakeapi.Upgrade(frame))
	w := b.Connect("proxy")
	w.Send(testdaemon.Lines("GET " + testdaemon.PodExec + "?" + query + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(token) + testdaemon.WebSocket + "\nSec-WebSocket-Protocol: v5.channel.k8s.io"))
	if got := w.Receive("GET"); got.Code != 101 {
		b.t.Fatalf("exec: %d %s", got.Code, got.Body)
	}
	w.Expect(frame)
	running := b.Daemon.Status().Shells
	return w, running[len(running)-1].ID
}

// want runs a command, whose exit code, output and errors must match a pattern and have no control
// characters.
func (b bastion) want(pattern string, args ...string) result {
	b.t.Helper()
	if !strings.Contains(fmt.Sprint(args), "--directory") {
		args = append(args, "--control-socket", b.Path("control"))
	}
	r := run(b.t, "kuberelay", args...)
	all := fmt.Sprint(r.code, " ", r.stdout, r.stderr)
	if !regexp.MustCompile("(?s)^"+pattern).MatchString(all) || strings.ContainsFunc(all, func(c rune) bool { return c != '\n' && !unicode.IsPrint(c) }) {
		b.t.Errorf("%q: %q, want %q", args, all, pattern)
	}
	return r
}

func (b bastion) end(w *testdaemon.Wire, id string) {
	b.t.Helper()
	b.want("0 Disconnected alice from [^\n]*container[^\n]* of pod team-a/p in cluster test.\nProcesses [^\n]* may go on", "sessions", "end", id[:8], "--reason=the freeze")
	if rest := w.Rest(); !strings.Contains(rest, "the freeze") {
		b.t.Errorf("the client reads %q, want the reason", rest)
	}
	b.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.AuditID == id })
}

const hostile = "\x1b]52;c;eA==\x07\u009b6n"

func TestAnOperatorListsPlaysEndsAndVerifiesShells(t *testing.T) {
	b := newBastion(t)
	b.want("0 No session matches.\n$", "sessions", "list")
	w, id := b.shell(testdaemon.AliceToken, "command=sh&command=%1B%5B2J%C2%9B%E2%80%AE&container=a%1Bb&tty=true", "$ id\r\n"+hostile+"root\r\n")
	_, unrecorded := b.shell(testdaemon.CarolToken, "command=top", "x")

	b.want(`0 ID .*`+id[:13]+` .* alice +test +team-a/p +running +yes +sh "\\x1b\[2J\\u009b\\u202e"\n.* carol .* running +none +top\n$`, "sessions", "list")
	b.want(`0 ID [^\n]*\n[^\n]* carol [^\n]*\nThere are earlier sessions`, "sessions", "list", "--limit=1", "--since=1d", "--running")
	b.want("0 No session", "sessions", "list", "--client=alice/ann")
	b.want("0 No session", "sessions", "list", "--until=2020-01-01 12:00")
	var list execsession.List
	if r := b.want("0 {", "sessions", "list", "--client=alice", "-o", "json"); json.Unmarshal([]byte(r.stdout), &list) != nil ||
		len(list.Sessions) != 1 || list.Sessions[0].Command[1] != "\x1b[2J\u009b\u202e" {
		t.Errorf("JSON: %s", r.stdout)
	}
	b.want(`0 .*\nrecordings in .*sessions: \d+ B of 100.0 GiB.*\nSHELL .*\n`+id[:13]+` +alice +test +team-a/p +a b +\S+ +yes\n\S+ +carol .* no\n`, "status")
	if r := b.want("0 {", "status", "-o", "json"); strings.Contains(r.stdout, "2J") || !strings.Contains(r.stdout, id) {
		t.Errorf("want the ID and no command in the status: %s", r.stdout)
	}
	for command, want := range map[string]string{"play": id + "\talice in team-a/p\n:0\n", "end": id + "\talice in team-a/p\n" + unrecorded + "\tcarol in team-a/p\n:4\n"} {
		if r := run(t, "kuberelay", cobra.ShellCompRequestCmd, "sessions", command, "--control-socket", b.Path("control"), ""); r.stdout != want {
			t.Errorf("completion of %s: %q, want %q", command, r.stdout, want)
		}
	}
	b.want(`0 \$ id\nroot\nnote: [^\n]* not checked\n$`, "sessions", "export", strings.ToUpper(id[:8]), "--format=text") // it still runs
	b.want("0 No recording is missing.*\nnote: not checked[^\n]*"+id, "sessions", "verify")
	b.want("1 error: the session "+unrecorded+" is not recorded", "sessions", "play", unrecorded)
	b.end(w, id)
	b.want("1 error: .*it has ended, at ", "sessions", "end", id, "--reason=again")

	if r := run(t, "kuberelay", "sessions", "play", id, "--control-socket", b.Path("control")); r.stdout != "$ id\r\nroot\r\n" || !strings.Contains(r.stderr, "the freeze") {
		t.Errorf("play: %+v", r)
	}
	b.want(`0 {"version":2,"width":80.*\\u001b]52;c;eA==\\u0007\\u009b6n`, "sessions", "export", id)
	b.want(`0 .* ended: operator +\d+ B `, "sessions", "list", "--directory", b.Path("sessions"))
	b.want(`0 \$ id\nroot\nnote: `, "sessions", "export", b.Path("sessions/"+id+".cast"), "--format=text")
	for _, action := range []string{"list", "play", "export", "end"} {
		e := b.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool {
			return e.Annotations["kuberelay/operation"] == "sessions/"+action && e.ResponseStatus.Code == 200
		})
		if e.User.UID != fmt.Sprint(os.Getuid()) || action != "list" && e.Annotations["kuberelay/operation-session"] != id {
			t.Errorf("the event of %s: %+v", action, e)
		}
	}

	b.want("0 No recording is missing or changed: 1 intact, 0 still running, 1 confirmed by the audit log.\nThe chain ends with 2:", "sessions", "verify", "--audit-log", b.Path("audit"))
	b.want("1 the audit logs name no entry", "sessions", "verify", "--audit-log", b.File("other.log", "{}\n"))
	b.want("1 error: .*the audit log .*cut.gz: unexpected EOF", "sessions", "verify", "--audit-log", b.File("cut.gz", "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03"))
	b.File("sessions/"+id+".cast", strings.Replace(read(t, b.Path("sessions/"+id+".cast")), "root", "anna", 1))
	b.want("1 .*anna.*\nerror: the recording "+id+" was changed", "sessions", "export", id)
	b.want("1 .*anna.*\nerror: the recording "+id+" was changed", "sessions", "export", id[:8], "--format=text", "--directory", b.Path("sessions"))
	b.File("sessions/"+id+".cast", "changed")
	b.File("sessions/"+hostile+".cast", "added")
	b.want("1 "+id+`.cast was changed[^\n]*\n[^\n]* is not in the index\nerror: the verification has failed`, "sessions", "verify", "--directory", b.Path("sessions"))
	b.want("1 error: the recording "+id+" was changed", "sessions", "play", id)
	b.want("1 error: this is not a recording", "sessions", "play", b.Path("sessions/"+id+".cast"))

	b.FillDisk()
	b.want("1 error: recordings are shown only with an audit event", "sessions", "export", id)
	b.want("0 Disconnected carol", "sessions", "end", unrecorded, "--reason=now")
}

func TestAnEncryptedRecordingIsDecryptedByTheCommand(t *testing.T) {
	key, err := agelib.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	b := newBastion(t, key.Recipient().String())
	w, id := b.shell(testdaemon.AliceToken, "command=tar", "a\x00b")
	b.end(w, id)
	b.want("0 .*encrypted", "sessions", "list")
	b.want("1 error: the recording is encrypted", "sessions", "export", id)
	b.want(`1 error: --identity: open \[redacted\]: `, "sessions", "export", id, "-i", key.String())
	r := run(t, "kuberelay", "sessions", "export", id, "--format=binary", "-i", b.File("key", key.String()), "--control-socket", b.Path("control"))
	if r.code != 0 || r.stdout != "a\x00b" || !strings.Contains(r.stderr, "wrote 3 bytes of stdout") {
		t.Errorf("%+v", r)
	}
}

func TestTheManualsCommandsForSessions(t *testing.T) {
	var block string
	for _, part := range strings.Split(read(t, "../docs/recordings.md"), "the tests of cli run it -->\n```sh\n")[1:] {
		commands, _, _ := strings.Cut(part, "```")
		block += commands
	}
	b := newBastion(t)
	earlier, id := b.shell(testdaemon.AliceToken, "command=true", "")
	b.end(earlier, id)
	_, id = b.shell(testdaemon.AliceToken, "command=sh", "$ cat /etc/passwd\r\n")
	cmd := programCommand(t, "bash", "-eo", "pipefail", "-c", `kuberelay() { "$PROGRAM" "$@" --control-socket=control; }; `+
		strings.NewReplacer("3fa9c1d2", id[:8], "/var/log/kuberelay/audit.jsonl", "audit", "DROP TABLE", "cat /etc", "shop", "team-a").Replace(block))
	cmd.Path, cmd.Dir, cmd.Env = "/bin/bash", b.Dir, append(cmd.Env, "PROGRAM="+cmd.Path)
	if r := execute(t, cmd); r.code != 0 || strings.Count(r.stdout, "passwd") != 3 || !strings.Contains(r.stdout, "No recording is missing") {
		t.Errorf("%s: %+v", block, r)
	}
}

// storedRecordings has shells of dev/ann in shop/web-0.
const storedRecordings = "../internal/recording/testdata/version1"

func TestListTakesWhatItsTablePrints(t *testing.T) {
	const found = `0 ID .*id-003 .* dev/ann +prod +shop/web-0 `
	day := time.Date(2000, 1, 2, 1, 0, 0, 0, time.UTC).Local()
	for flags, want := range map[string]string{
		"--pod=shop/web-0":              found,
		"--pod=other/web-0":             "0 No session matches.\n$",
		"--client=dev/ann":              found,
		"--client=dev/ann --person=ann": found,
		"--person=dev":                  "0 No session matches.\n.*use --client=dev",
		day.Format("--since=2006-01-02 --until=2006-01-02"): found,
		day.AddDate(0, 0, -2).Format("--until=2006-01-02"):  "0 No session",
	} {
		bastion{t: t}.want(want, strings.Fields("sessions list --directory="+storedRecordings+" "+flags)...)
	}
}

func TestMistakesWithSessions(t *testing.T) {
	const id = "3fa9c1d2-77e0-4c55-9d1e-0a6b1f0c2d3e"
	dir := t.TempDir()
	for _, tc := range []struct {
		args string
		code int
		want string
	}{
		{"lst", 2, "did you mean list?"},
		{"ls --config=c", 2, `unknown command "ls"`},
		{"--confg=c", 2, "unknown flag: --confg"},
		{"list --pod=a/p -n b", 2, "different namespaces"},
		{"list --client=a/p --person=q", 2, "different people"},
		{"list --directory=" + dir, 1, "has no index"},
		{"export a --format=binary --stream=out", 2, `"out": want stdin`},
		{"list -o yaml", 2, "want table or json"},
		{"list --limit=-1", 2, "want 0 or more"},
		{"list --since=yesterday", 2, "want a duration such as 24h"},
		{"list --since=1h --until=2h", 2, "--until is before --since"},
		{"list --directory=d --config=c", 2, "cannot be combined"},
		{"list --control-socket=" + dir + "/none", 4, "--directory reads recordings without a process"},
		{"play", 2, "ID or FILE is missing"},
		{"play ", 2, "ID or FILE is empty"},
		{"play a --speed=0", 2, "--speed must be more than zero"},
		{"play a --speed=NaN", 2, "--speed must be more than zero"},
		{"play " + id + " --directory=" + storedRecordings, 1, `there is no recording "` + id + `"`},
		{"play " + dir + "/" + id + ".cast", 1, id + ".cast: no such file"},
		{"export a --format=gif", 2, "want asciicast, text or binary"},
		{"export a --stream=stdin", 2, "--stream works only with --format=binary"},
		{"verify --audit-log=" + dir + "/none", 1, "--audit-log: open "},
		{"end a", 2, "--reason is missing"},
	} {
		if r := run(t, "kuberelay", strings.Split("sessions "+tc.args, " ")...); r.code != tc.code || !strings.Contains(r.stderr, tc.want) {
			t.Errorf("sessions %s: %+v, want %d and %q", tc.args, r, tc.code, tc.want)
		}
	}
}

func TestCtrlCDuringPlayRestoresTheTerminal(t *testing.T) {
	file := filepath.Join(t.TempDir(), "top.cast")
	write(t, file, `{"version":2}`+"\n"+`[0,"r","200x50"]`+"\n"+`[0,"o","\u001b[?1049h\u001b[?25ltop!"]`+"\n"+`[3600,"o","late"]`+"\n")
	terminal, side := pty(t)
	if err := unix.IoctlSetWinsize(int(side.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: 100, Row: 30}); err != nil {
		t.Fatal(err)
	}
	refused := programCommand(t, "kuberelay", "sessions", "export", file, "--format=binary")
	cmd := programCommand(t, "kuberelay", "sessions", "play", file, "--idle-limit=0")
	refused.Stdout, refused.Stderr, cmd.Stdout, cmd.Stderr = side, side, side, side
	if err := refused.Run(); err == nil {
		t.Error("binary data may be written to a terminal")
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	side.Close()
	screen := bufio.NewReader(terminal)
	if shown, err := screen.ReadString('!'); err != nil || !regexp.MustCompile(`(?s)not written to a terminal.*note: .*200x50.*100x30`).MatchString(shown) {
		t.Fatalf("%q, %v", shown, err)
	}
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	rest, _ := io.ReadAll(screen) // EIO, once the command has ended
	if err := cmd.Wait(); err != nil || !regexp.MustCompile(`(?s)^\x1b\[\?1049l.*\x1b\[\?25h`).Match(rest) {
		t.Errorf("%v, %q", err, rest)
	}
}
