package recording

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// rig is a recorder with a directory of the test.
type rig struct {
	*Recorder
	t       testing.TB
	config  Config
	logs    *observer.ObservedLogs
	begun   int
	noticed []Notice
}

func newRig(t testing.TB, c Config) *rig {
	if c.Directory == "" {
		c.Directory = filepath.Join(t.TempDir(), "sessions")
	}
	core, logs := observer.New(zap.InfoLevel)
	r := &rig{t: t, config: c, logs: logs}
	r.Recorder = New(zap.New(core), func(n Notice) { r.noticed = append(r.noticed, n) })
	r.Configure(c)
	t.Cleanup(r.Close)
	return r
}

// restart is a new process after this one was killed.
func (r *rig) restart() *rig {
	r.settings.Load().directory.lock.Close()
	next := newRig(r.t, r.config)
	next.begun = r.begun
	next.maintain()
	return next
}

func (r *rig) path(name ...string) string {
	return filepath.Join(append([]string{r.config.Directory}, name...)...)
}

// connection is a shell with both ends of its tunnel.
type connection struct {
	*Shell
	t        testing.TB
	wire     wire
	tap      *Tap
	ctx      context.Context
	sent     bytes.Buffer // by the client, and not read yet
	up       io.Reader
	down     io.Writer
	received bytes.Buffer // by the client
}

func (r *rig) request(w wire, edit ...func(*Request)) (*connection, error) {
	r.begun++
	c := &connection{t: r.t, wire: w}
	request := Request{
		ID: fmt.Sprintf("id-%03d", r.begun), Client: "dev", Person: "ann", Cluster: "prod", Namespace: "shop", Pod: "web-0",
		Subresource: "exec", Command: []string{"sh"}, TTY: true, Recorded: true,
		WebSocket: w.webSocket(), HTTP: &http.Request{Header: w.header()},
	}
	c.ctx, request.End = context.WithCancelCause(context.Background())
	for _, e := range edit {
		e(&request)
	}
	var err error
	c.Shell, err = r.Begin(request)
	return c, err
}

func withoutTerminal(r *Request) { r.TTY = false }

// connect returns a shell after its 101.
func (r *rig) connect(w wire, edit ...func(*Request)) *connection {
	r.t.Helper()
	c, err := r.request(w, edit...)
	must(r.t, err)
	c.tap, err = c.Switched(w.header())
	must(r.t, err)
	c.up, c.down = c.tap.Join(&c.sent, &c.received)
	return c
}

// open returns a shell whose streams are open.
func (r *rig) open(w wire, edit ...func(*Request)) *connection {
	r.t.Helper()
	c := r.connect(w, edit...)
	client, server := w.open()
	must(r.t, c.fromClient(client))
	must(r.t, c.fromServer(server))
	c.received.Reset()
	return c
}

// run records a whole shell.
func (r *rig) run(output string) Result {
	r.t.Helper()
	c := r.open(v5)
	c.send(stdout, output)
	return c.Close(Outcome{})
}

// fromClient also checks that the server gets all of p as it was, or nothing.
func (c *connection) fromClient(p []byte) error {
	c.t.Helper()
	if len(p) == 0 {
		return nil
	}
	c.sent.Write(p)
	got := make([]byte, len(p))
	n, err := c.up.Read(got)
	if err == nil && !bytes.Equal(got, p) || err != nil && n > 0 {
		c.t.Fatalf("the server got %q of %q (%v)", got[:n], p, err)
	}
	return err
}

func (c *connection) fromServer(p []byte) error {
	_, err := c.down.Write(p)
	return err
}

func (c *connection) pass(on channel, p []byte) error {
	if on == stdin || on == resize {
		return c.fromClient(p)
	}
	return c.fromServer(p)
}

func (c *connection) send(on channel, data string) {
	c.t.Helper()
	must(c.t, c.pass(on, c.wire.frame(on, data)))
}

// wantEnded checks that the request was ended for its recording.
func (c *connection) wantEnded(why string) {
	c.t.Helper()
	if ended := flight.Ended(c.ctx); ended == nil || ended.Reason != flight.CloseRecording || !strings.Contains(ended.Message, why) {
		c.t.Fatalf("the shell was ended with %v, want %q", ended, why)
	}
}

func (c *connection) content() string {
	b, err := os.ReadFile(c.file.f.Name())
	must(c.t, err)
	return string(b)
}

// eventsOf returns the events of an asciicast as "CODE TEXT", with neighbours of one code joined
// where they are parts of a stream.
func eventsOf(t testing.TB, asciicast string) (all []string) {
	t.Helper()
	var before float64
	for _, line := range slices.Collect(strings.Lines(asciicast))[1:] {
		var at float64
		var code, text string
		if err := json.Unmarshal([]byte(line), &[]any{&at, &code, &text}); err != nil || at < before || !strings.HasSuffix(line, "\n") {
			t.Fatalf("after %v: the line %q: %v", before, line, err)
		}
		if before = at; (code == "o" || code == "i") && len(all) > 0 && strings.HasPrefix(all[len(all)-1], code) {
			all[len(all)-1] += text
		} else {
			all = append(all, code+" "+text)
		}
	}
	return all
}

func (c *connection) wantEvents(want ...string) {
	c.t.Helper()
	equal(c.t, eventsOf(c.t, c.content()), want)
}

// wantProblems checks the directory as an auditor would: each problem has the next text.
func (r *rig) wantProblems(want ...string) Report {
	r.t.Helper()
	report, err := verifyOne(context.Background(), r.config.Directory)
	must(r.t, err)
	wantProblems(r.t, report, want...)
	return report
}

func wantProblems(t testing.TB, report Report, want ...string) {
	t.Helper()
	if !slices.EqualFunc(report.Problems, want, strings.Contains) {
		t.Fatalf("problems %q, want %q", report.Problems, want)
	}
}

func (r *rig) listed(f Filter) (ids []string) {
	r.t.Helper()
	all, err := List(r.config.Directory, f)
	must(r.t, err)
	for _, s := range all {
		ids = append(ids, s.ID)
	}
	return ids
}

// results are the counts of kuberelay_recordings_total that are not zero.
func (r *rig) results() map[string]uint64 {
	all := make(map[string]uint64)
	for i, name := range resultNames {
		if n := r.counts.results[i].Load(); n > 0 {
			all[name] = n
		}
	}
	return all
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t testing.TB, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("error %v, want %q", err, want)
	}
}

func equal[T any](t testing.TB, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Fatalf("-want +got:\n%s", diff)
	}
}
