package execsession

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/recording"
)

// host is a recorder with four shells, begun an hour apart: a1 and a2 have ended, b3 runs, and so
// does c4, which is not recorded.
type host struct {
	*recording.Recorder
	dir   string
	began time.Time
	ended chan error
}

func withHost(t *testing.T, test func(*testing.T, *host)) {
	synctest.Test(t, func(t *testing.T) {
		h := &host{Recorder: recording.New(zap.NewNop(), func(recording.Notice) {}), dir: t.TempDir(), began: time.Now(), ended: make(chan error, 1)}
		h.Configure(recording.Config{Directory: h.dir})
		ctx, cancel := context.WithCancel(t.Context())
		var work sync.WaitGroup
		h.Run(ctx, &work)
		defer func() { cancel(); work.Wait(); h.Close() }()
		for i, id := range []string{"a1", "a2", "b3", "c4"} {
			shell, err := h.Begin(recording.Request{
				ID: id, Client: "staff", Person: fmt.Sprint("p", i%2), Cluster: "prod", Namespace: "shop", Pod: "web-" + id, Recorded: id != "c4",
				WebSocket: true, HTTP: new(http.Request),
				End: func(why error) { h.ended <- fmt.Errorf("%s: %w", id, why) },
			})
			if err != nil {
				t.Fatal(err)
			}
			if i < 2 {
				shell.Close(recording.Outcome{})
			} else {
				defer shell.Close(recording.Outcome{})
			}
			time.Sleep(time.Hour)
		}
		test(t, h)
	})
}

func ask(s Shells, r admin.SessionRequest) string {
	answer, err := s.Answer(context.Background(), r)
	if err != nil {
		return "error: " + err.Error()
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(answer.Body, answer.Size))
	return string(body)
}

func TestList(t *testing.T) {
	withHost(t, func(t *testing.T, h *host) {
		for _, tc := range []struct {
			request            admin.SessionRequest
			process, directory string
		}{
			{admin.SessionRequest{}, "a1 a2 b3 c4", "a1 a2 b3"},
			{admin.SessionRequest{Running: true}, "b3 c4", "b3"},
			{admin.SessionRequest{Running: true, Limit: 1}, "… c4", "b3"},
			{admin.SessionRequest{Limit: 3}, "… a2 b3 c4", "a1 a2 b3"},
			{admin.SessionRequest{Limit: 2}, "… b3 c4", "… a2 b3"},
			{admin.SessionRequest{ID: "a"}, "a1 a2", "a1 a2"},
			{admin.SessionRequest{Client: "staff", Person: "p1", Cluster: "prod", Namespace: "shop"}, "a2 c4", "a2"},
			{admin.SessionRequest{Pod: "web-b3"}, "b3", "b3"},
			{admin.SessionRequest{Since: h.began.Add(time.Minute), Until: h.began.Add(150 * time.Minute)}, "a2 b3", "a2 b3"},
			{admin.SessionRequest{Client: "other"}, "", ""},
			{admin.SessionRequest{Cluster: "other"}, "", ""},
			{admin.SessionRequest{Namespace: "other"}, "", ""},
		} {
			tc.request.Action = "list"
			for s, want := range map[*Shells]string{new(Of(h.Recorder)): tc.process, new(In(h.dir)): tc.directory} {
				var list List
				if text := ask(*s, tc.request); json.Unmarshal([]byte(text), &list) != nil || list.Sessions == nil {
					t.Fatalf("%+v: %s", tc.request, text)
				}
				var got []string
				if list.More {
					got = append(got, "…")
				}
				for _, session := range list.Sessions {
					got = append(got, session.ID)
				}
				if strings.Join(got, " ") != want || s.None(tc.request) != (want == "") {
					t.Errorf("%+v of %+v: %q, want %q", tc.request, s, got, want)
				}
			}
		}
	})
}

func TestAnswers(t *testing.T) {
	withHost(t, func(t *testing.T, h *host) {
		process, off := Of(h.Recorder), Of(recording.New(zap.NewNop(), func(recording.Notice) {}))
		want := func(s Shells, action, id, want string) {
			t.Helper()
			if got := ask(s, admin.SessionRequest{Action: action, ID: id, Reason: "freeze"}); !strings.Contains(got, want) {
				t.Errorf("%s %s: %s, want %q", action, id, got, want)
			}
		}
		want(process, "play", "a1", `"pod":"web-a1"`)
		want(In(h.dir), "export", "b", `"pod":"web-b3"`)
		want(process, "play", "a", `error: several IDs begin with "a", such as a1, a2`)
		want(process, "play", "c", "error: the session c4 is not recorded")
		want(In(h.dir), "play", "../a1", `error: there is no recording "../a1"`)
		want(process, "verify", "", `"checked":2,"running":1`)
		want(In(h.dir), "verify", "", `"checked":2,"running":1`)
		want(In(t.TempDir()), "verify", "", "has neither recordings nor an index")
		want(In(filepath.Join(h.dir, "nothing")), "play", "a", "error: there is no directory ")
		want(In(filepath.Join(h.dir, "nothing")), "verify", "", "error: there is no directory ")
		want(Shells{[]string{filepath.Join(h.dir, "nothing")}, h.Recorder}, "list", "", "nothing, is gone: put it back")
		want(In(t.TempDir()), "list", "", "has no index of recordings")
		want(process, "play", "f", `error: there is no recording "f": retention may have removed it`)
		want(process, "end", "f", `error: there is no running session "f": it may have ended`)
		want(off, "list", "", `{"sessions":[],"more":false,"onlyRunning":true}`)
		want(off, "play", "a", "error: nothing is recorded")
		want(process, "end", "a1", `error: there is no running session "a1": it has ended, at 2000-01-01T00:00:00Z`)
		want(In(h.dir), "end", "b3", "error: there is no running session")
		want(process, "end", "c", `"id":"c4"`)
		if why := (<-h.ended).Error(); !strings.HasPrefix(why, "c4: ") || !strings.Contains(why, "freeze") {
			t.Errorf("ended: %s", why)
		}

		events := strings.NewReader(`{"annotations":{"` + recording.AnnotationChain + `":"2:00","` + recording.AnnotationDirectory + `":"` + h.dir + `"}}` + "\n")
		if got := ask(process, admin.SessionRequest{Action: "verify", AuditLog: events}); !strings.Contains(got, "not the one that the audit log has") {
			t.Errorf("verify with another audit log: %s", got)
		}
		file := filepath.Join(h.dir, "a1.cast")
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		want(process, "play", "a1", `error: the file "a1.cast" is missing`)
		if err := os.Symlink("a2.cast", file); err != nil {
			t.Fatal(err)
		}
		want(process, "play", "a1", `error: "a1.cast" is not a regular file`)
	})
}

func TestStatus(t *testing.T) {
	if s := Status(recording.New(zap.NewNop(), func(recording.Notice) {})); s.Recording != nil || s.Shells != nil {
		t.Errorf("without a directory: %+v", s)
	}
	withHost(t, func(t *testing.T, h *host) {
		s := Status(h.Recorder)
		want := admin.ShellStatus{ID: "b3", Client: "staff", Person: "p0", Cluster: "prod", Namespace: "shop", Pod: "web-b3", Since: h.began.Add(2 * time.Hour).UTC(), Recorded: true}
		if len(s.Shells) != 2 || s.Shells[0] != want || s.Shells[1].Recorded {
			t.Errorf("shells: %+v", s.Shells)
		}
		if r := s.Recording; r.Directory != h.dir || r.Bytes == 0 || !r.Blocks || r.Error != "" {
			t.Errorf("recording: %+v", r)
		}
		h.Configure(recording.Config{Directory: filepath.Join(h.dir, "a1.cast", "below")})
		time.Sleep(time.Minute)
		if r := Status(h.Recorder).Recording; r.Error == "" {
			t.Errorf("with a directory that cannot be made: %+v", r)
		}
	})
}
