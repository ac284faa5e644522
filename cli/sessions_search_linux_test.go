package cli

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAnAuditorSearchesShells(t *testing.T) {
	b := newBastion(t)
	w, id := b.shell(testdaemon.AliceToken, "command=psql&tty=true", strings.Repeat("-", 75)+"DROP "+" \rTABLE"+hostile+"\r\n")
	b.shell(testdaemon.CarolToken, "command=psql", "DROP TABLE")
	b.end(w, id)
	b.want(`0 ID +OFFSET +TIME +CLIENT +HOST +CLUSTER +POD +IN +LINE\n`+id[:13]+` +\d+s +\S+ +alice +\S+ +test +team-a/p +output +-+DROP TABLE\nFound 1 line in 1 recording.\n$`,
		"sessions", "search", "DROP TABLE")
	b.want(`0 {"time":"[^"]*","offset":"0s","in":"command","line":"psql","session":{"id":"`+id, "sessions", "search", "PSQL", "--ignore-case", "-o", "json")
	b.want("1 Found 0 lines in 0 recordings.\n$", "sessions", "search", "DROP", "--client=carol")
	b.want("2 error: TEXT is empty", "sessions", "search", "")
	b.want(`0 \d{4}-\S+ -+DROP TABLE\n`, "sessions", "export", id, "--format=text", "--timestamps")
	b.want("2 error: --timestamps works only", "sessions", "export", id, "--timestamps")
	e := b.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Annotations["kuberelay/operation"] == "sessions/search" })
	if e.Annotations["kuberelay/host"] == "" || strings.Contains(fmt.Sprint(e), "DROP") {
		t.Errorf("want the host and not the text in the event %+v", e)
	}

	both := []string{"--directory", b.Path("sessions"), "--directory", storedRecordings}
	b.want(`0 ID .* HOST .*id-003 .* `+storedRecordings+` .*`+id[:13], append([]string{"sessions", "list"}, both...)...)
	b.want("0 No recording is missing or changed: 3 intact", append([]string{"sessions", "verify"}, both...)...)
	b.want("0 ID [^\n]*\nid-003 [^\n]* héllo\nwarning: id-004: not searched: the recording is encrypted.*the search is incomplete", append([]string{"sessions", "search", "héllo"}, both...)...)
	b.want("0 .*\nid-004 [^\n]* héllo\n", append([]string{"sessions", "search", "héllo", "-i", storedRecordings + ".key"}, both...)...)
}

func TestAnAuditorSearchesForALeakedToken(t *testing.T) {
	b := newBastion(t)
	token, _ := identify.NewToken()
	w, id := b.shell(testdaemon.AliceToken, "command=env", "TOKEN="+token+"\n")
	b.end(w, id)
	for _, text := range []string{"TOKEN=", token} {
		b.want("0 .*Found 1 line in 1 recording", "sessions", "search", text)
	}
}

func TestASearchShowsItsProgressOnATerminal(t *testing.T) {
	terminal, side := pty(t)
	cmd := programCommand(t, "kuberelay", "sessions", "search", "absent", "--directory", storedRecordings)
	cmd.Stderr = side
	code := exitCodeOf(t, cmd.Run())
	side.Close()
	shown, _ := io.ReadAll(terminal) // EIO, once the command has ended
	if !regexp.MustCompile(`(?s)^\rSearching: 0 of 3 recordings, \d+ B of .*\r\x1b\[Kwarning: .*Found 0 lines`).Match(shown) || code != 1 {
		t.Errorf("exit code %d after %q", code, shown)
	}
}

func TestADebugContainerIsOnRecordAndItsShellHasTheNotice(t *testing.T) {
	b := bastion{testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Admin.ControlSocket, c.Recording.Directory = r.Path("control"), r.Path("sessions")
		grant := &testdaemon.ClientOf(c, "alice").Grants[0]
		grant.Record, grant.RecordNotice = true, "Recorded."
	}), t}
	const container = `[{"name":"d","image":"busybox","command":["cat","/marker"]}]`
	b.Handle("*", fakeapi.Text(200, "{}"))
	for _, tc := range []struct{ method, path, body, want string }{
		{"PATCH", testdaemon.Pods + "/p/ephemeralcontainers", `{"spec":{"ephemeralContainers":` + container + `}}` + strings.Repeat(" ", 20<<10), container},
		{"POST", testdaemon.Pods, `{"metadata":{"name":"copy"},"spec":{"containers":` + container + `}}`, container},
		{"PATCH", testdaemon.Pods + "/q/ephemeralcontainers", `[`, "?"},
	} {
		w := b.Connect("proxy")
		w.Send(testdaemon.Lines(fmt.Sprintf("%s %s HTTP/1.1\nHost: localhost%s\nContent-Type: application/json\nContent-Length: %d", tc.method, tc.path, testdaemon.Bearer(testdaemon.AliceToken), len(tc.body))) + tc.body)
		got := w.Receive(tc.method)
		e := b.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.RequestURI == tc.path })
		if got.Code != 200 || e.Annotations["kuberelay/containers"] != tc.want {
			t.Errorf("%s: %d %s, annotations %v", tc.path, got.Code, got.Body, e.Annotations)
		}
	}
	const prompt = "\x82\x03\x01$ "
	b.Handle("*", fakeapi.Upgrade(prompt))
	for target, want := range map[string]string{"/p/attach?container=d&tty=true": "\x82\x0c\x01Recorded.\r\n" + prompt, "/copy/attach?container=d": prompt} {
		w := b.Connect("proxy")
		w.Send(testdaemon.Lines("GET " + testdaemon.Pods + target + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken) + testdaemon.WebSocket + "\nSec-WebSocket-Protocol: v5.channel.k8s.io"))
		w.Receive("GET")
		w.Expect(want)
	}
	b.want(`0 ID [^\n]*(\n[^\n]* \(attach busybox\) cat /marker){2}\n$`, "sessions", "list")
	b.want(`0 .* command +cat /marker\n`, "sessions", "search", "marker")
}
