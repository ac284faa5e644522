package accesscontrol_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

const (
	overV5   = testdaemon.WebSocket + "\nSec-WebSocket-Protocol: v5.channel.k8s.io"
	overSPDY = "\nConnection: Upgrade\nUpgrade: SPDY/3.1\nX-Stream-Protocol-Version: v4.channel.k8s.io"
	// prompt is a frame of stdout. The fake API server then echoes, and so sends a masked frame.
	prompt = "\x82\x03\x01$ "
)

func recordAlice(r *testdaemon.Shared, cfg *config.Configuration) {
	cfg.Recording.Directory = r.Path("sessions")
	testdaemon.ClientOf(cfg, "alice").Grants[0].Record = true
}

// askForShell returns the connection, and the answer to the upgrade.
func askForShell(r *testdaemon.Shared, token, target, fields string) (*testdaemon.Wire, testdaemon.WireReply) {
	w := r.Connect("proxy")
	w.Send(testdaemon.Lines("GET " + target + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(token) + fields))
	return w, w.Receive("GET")
}

func openShell(r *testdaemon.Shared, token, target, fields string) *testdaemon.Wire {
	r.T.Helper()
	r.Handle("*", fakeapi.Upgrade(prompt))
	w, got := askForShell(r, token, target, fields)
	if got.Code != 101 {
		r.T.Fatalf("upgrade: %d %s", got.Code, got.Body)
	}
	w.Expect(prompt)
	return w
}

func endOf(r *testdaemon.Shared, target string) testdaemon.Event {
	r.T.Helper()
	return r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.RequestURI == target })
}

func recordings(r *testdaemon.Shared) []string {
	files, _ := filepath.Glob(r.Path("sessions/*.cast"))
	return files
}

func TestARecordedShellAndItsAuditEvent(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, recordAlice)
	const target = testdaemon.PodExec + "?command=sh&command=-c&command=a+%3Eb&container=app&tty=true"
	w := openShell(r, testdaemon.AliceToken, target, testdaemon.WebSocket+"\nSec-WebSocket-Protocol: v9.channel.k8s.io, v5.channel.k8s.io\nSec-WebSocket-Extensions: permessage-deflate")
	r.Revoke("alice")
	if rest := w.Rest(); !strings.Contains(rest, `"message":"kuberelay has ended the exec session: the client was revoked"`) || !strings.HasSuffix(rest, "\x88\x02\x03\xe8") {
		t.Errorf("the client has got %q", rest)
	}

	e := endOf(r, target)
	content, err := os.ReadFile(r.Path("sessions/" + e.AuditID + ".cast"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"client":"alice","as":"alice","sourceIP":"127.0.0.1","cluster":"test","namespace":"team-a","pod":"p","container":"app"`, `"o","$ "]`, "the client was revoked"} {
		if !strings.Contains(string(content), want) {
			t.Errorf("the recording lacks %s:\n%s", want, content)
		}
	}
	for key, want := range map[string]string{
		"command": `["sh","-c","a >b"]`, "recording": e.AuditID + ".cast", "recording-sha256": fmt.Sprintf("%x", sha256.Sum256(content)),
		"recording-failure": "", "close-reason": "revoked",
	} {
		if got := e.Annotations["kuberelay/"+key]; got != want {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
	log, err := os.Open(r.Path("audit"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	reports, _, err := recording.VerifyAll(t.Context(), []string{r.Path("sessions")}, log)
	if err != nil || reports[0].Anchored != 1 || len(reports[0].Problems) > 0 {
		t.Errorf("verify: %+v, %v", reports, err)
	}
	r.AwaitMetric(`kuberelay_recordings_total{result="complete"}`, "1")
}

func TestRetentionAndCrashesAreInTheAuditLog(t *testing.T) {
	t.Parallel()
	first := testdaemon.StartShared(t, 1, recordAlice)
	openShell(first, testdaemon.AliceToken, testdaemon.PodExec, overV5)
	id := strings.TrimSuffix(filepath.Base(recordings(first)[0]), ".cast")
	left := filepath.Join(t.TempDir(), "sessions") // as a process leaves it that is killed now
	if err := os.CopyFS(left, os.DirFS(first.Path("sessions"))); err != nil {
		t.Fatal(err)
	}
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Recording = recording.Config{Directory: left, MaxAge: time.Nanosecond}
	})
	closed := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Verb == "close" })
	removed := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.Verb == "remove" })
	if closed.AuditID != id || closed.Annotations["kuberelay/recording-sha256"] == "" || removed.Annotations["kuberelay/recordings-removed"] != "1" ||
		!strings.HasPrefix(removed.Annotations["kuberelay/recording-chain"], "3:") || removed.Annotations["kuberelay/recording-directory"] != left {
		t.Errorf("events %+v and %+v", closed, removed)
	}
}

func TestAShellThatCannotBeRecordedIsNotSent(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, recordAlice)
	openShell(r, testdaemon.AliceToken, testdaemon.PodExec+"?first", overV5).Conn.Close()
	endOf(r, testdaemon.PodExec+"?first")
	refused := func(target, fields, why string) {
		t.Helper()
		_, got := askForShell(r, testdaemon.AliceToken, target, fields)
		if status := testdaemon.WantStatus(t, got, 503, metav1.StatusReasonServiceUnavailable); !strings.Contains(status.Message, why) {
			t.Errorf("%s: %s, want %s", target, status.Message, why)
		}
	}
	refused(testdaemon.PodExec, testdaemon.WebSocket+"\nSec-WebSocket-Protocol: v9.channel.k8s.io", "is not known")
	testenv.RemoveAtOnce(t, r.Path("sessions"))
	for _, target := range []string{testdaemon.PodExec, testdaemon.Pods + "/p/attach", testdaemon.PodExec + "/more", "/clusters/test" + testdaemon.Pods + "/p/%65xec"} {
		refused(target, overV5, "the directory for recordings is gone")
		refused(target, overSPDY, "the directory for recordings is gone")
	}
	if n := r.Received("GET " + testdaemon.Pods + "/p/*"); n != 1 {
		t.Errorf("the API server has got %d requests, want only the first", n)
	}
	r.AwaitMetric(`kuberelay_denied_total{reason="recording"}`, "9")
	openShell(r, testdaemon.CarolToken, testdaemon.PodExec, overV5).Echoes() // who is not recorded
}

func TestAMalformedFrameEndsARecordedShell(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, recordAlice)
	w := openShell(r, testdaemon.AliceToken, testdaemon.PodExec, overV5)
	w.Send("\x82\x07\x00unseen")
	if rest := w.Rest(); strings.Contains(rest, "unseen") || !strings.Contains(rest, "it cannot be recorded: the client has sent a WebSocket frame") {
		t.Errorf("the client has got %q", rest)
	}
	if a := endOf(r, testdaemon.PodExec).Annotations; a["kuberelay/close-reason"] != "recording" || a["kuberelay/bytes-in"] != "0" || a["kuberelay/recording-failure"] == "" {
		t.Errorf("annotations %v", a)
	}
}

func TestAShellInAProtocolThatWasNotOfferedIsNotJoined(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, recordAlice)
	r.Handle("*", http.HandlerFunc(func(w http.ResponseWriter, sent *http.Request) {
		sent.Header.Set("Sec-Websocket-Protocol", "v9.channel.k8s.io") // which the fake then chooses
		fakeapi.Upgrade(prompt).ServeHTTP(w, sent)
	}))
	_, got := askForShell(r, testdaemon.AliceToken, testdaemon.PodExec, overV5)
	if status := testdaemon.WantStatus(t, got, 502, metav1.StatusReasonInternalError); !strings.Contains(status.Message, `"v9.channel.k8s.io" is not known`) {
		t.Errorf("message %s", status.Message)
	}
	if a := endOf(r, testdaemon.PodExec).Annotations; a["kuberelay/recording"] == "" || a["kuberelay/recording-failure"] == "" {
		t.Errorf("the command may have run, but the annotations are %v", a)
	}
}

func TestAPortForwardThatCannotBeReadGoesOn(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	const target, unknownFrame = testdaemon.Pods + "/p/portforward", "\x80\x09\x00\x01\x00\x00\x00\x00"
	w := openShell(r, testdaemon.AliceToken, target, overSPDY)
	w.Send(unknownFrame)
	w.Expect(unknownFrame)
	w.Echoes()
	r.Revoke("alice")
	if ports := endOf(r, target).Annotations["kuberelay/ports"]; ports != "?" {
		t.Errorf("ports %q", ports)
	}
}

func TestOnlyAShellThatMayHaveRunHasAFile(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, recordAlice)
	for i, c := range []struct{ answer, want, files int }{{403, 403, 0}, {200, 502, 1}} {
		r.Handle("*", fakeapi.Text(c.answer, "no upgrade"))
		target := testdaemon.PodExec + "?" + strconv.Itoa(i)
		_, got := askForShell(r, testdaemon.AliceToken, target, overSPDY)
		if e := endOf(r, target); got.Code != c.want || len(recordings(r)) != c.files || (e.Annotations["kuberelay/recording"] != "") != (c.files > 0) {
			t.Errorf("after %d: code %d, files %v, annotations %v", c.answer, got.Code, recordings(r), e.Annotations)
		}
	}
}

func TestAReloadThatRecordsEndsUnrecordedShells(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	shell, forward := openShell(r, testdaemon.AliceToken, testdaemon.PodExec, overV5), openShell(r, testdaemon.AliceToken, testdaemon.Pods+"/p/portforward", testdaemon.WebSocket)
	r.Reload(func(cfg *config.Configuration) { recordAlice(r, cfg) })
	if rest := shell.Rest(); !strings.Contains(rest, "exec sessions are recorded from now on") {
		t.Errorf("the client has got %q", rest)
	}
	forward.Echoes()
	if openShell(r, testdaemon.AliceToken, testdaemon.PodExec, overV5); len(recordings(r)) != 1 {
		t.Errorf("recordings: %v", recordings(r))
	}
}

func TestTunnelsAreInTheAuditLogWithoutARecording(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	script := strings.Repeat("x", 3000)
	for target, want := range map[string]map[string]string{
		testdaemon.PodExec + "?command=" + script:       {"command": `["` + script + `"]`, "ports": ""},
		testdaemon.Pods + "/p/portforward?ports=80,443": {"command": "", "ports": "80,443"},
	} {
		w := openShell(r, testdaemon.AliceToken, target, testdaemon.WebSocket)
		w.Send("ping")
		w.Expect("ping")
		w.Conn.Close()
		got := endOf(r, target).Annotations
		want["bytes-in"], want["bytes-out"], want["recording"] = "4", "9", ""
		for key, want := range want {
			if got["kuberelay/"+key] != want {
				t.Errorf("%s is %q, want %q", key, got["kuberelay/"+key], want)
			}
		}
		if _, err := strconv.ParseFloat(got["kuberelay/duration-seconds"], 64); err != nil {
			t.Error(err)
		}
	}
	const denied = testdaemon.PodExec + "?command=id"
	askForShell(r, testdaemon.BobToken, denied, overV5)
	if e := endOf(r, denied); e.ResponseStatus.Code != 403 || e.Annotations["kuberelay/command"] != `["id"]` {
		t.Errorf("event %+v", e)
	}
}
