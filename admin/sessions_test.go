package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/zap"
)

const shellID = "3fa9c1d2-77e0-4c55-9d1e-0a6b1f0c2d3e"

func answerOf(text string) SessionAnswer {
	return SessionAnswer{Body: io.NopCloser(strings.NewReader(text)), Size: int64(len(text)), Fields: []zap.Field{zap.String("session", shellID)}}
}

// echoSessions answers with what was asked.
func echoSessions(_ context.Context, r SessionRequest) (SessionAnswer, error) {
	if r.ID == shellID {
		return SessionAnswer{}, &NotFoundError{Kind: "recording", Name: r.ID}
	}
	text := r.Action + " " + r.ID + r.Pod
	if r.AuditLog != nil {
		events, _ := io.ReadAll(r.AuditLog)
		text += fmt.Sprintf("%d bytes of events", len(events))
	}
	return answerOf(text), nil
}

func querySessions(t *testing.T, c *Client, r SessionRequest) (string, error) {
	t.Helper()
	body, err := c.Sessions(t.Context(), r)
	if err != nil {
		return "", err
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	return string(text), err
}

func TestRequestsAboutSessionsAreAuditedBeforeTheirAnswer(t *testing.T) {
	events := make(chan string, 2)
	note := func(stage string, o Operated) {
		text := fmt.Sprint(stage, " ", o.Name, " ", o.UID)
		for _, f := range o.Fields {
			if text += " " + f.Key + "=" + f.String; f.String == "" {
				text += fmt.Sprint(f.Integer)
			}
		}
		events <- strings.ReplaceAll(text, shellID, "ID")
	}
	client := NewClient(newControlled(t, func(o *ControlOptions) {
		o.Operations.Sessions = echoSessions
		o.Intended = func(o Operated) error { note("before", o); return nil }
		o.Operated = func(o Operated) { note(fmt.Sprint(o.Code), o) }
	}).socket)
	client.Login = new(uint32(7))
	for _, tc := range []struct {
		request        SessionRequest
		answer, fields string
	}{
		{SessionRequest{Action: "list", Pod: "web", Limit: 5}, "list web", " limit=5 pod=web"},
		{SessionRequest{Action: "play", ID: "3fa9"}, "play 3fa9", " id=3fa9"},
		{SessionRequest{Action: "export", ID: "3"}, "export 3", " id=3"},
		{SessionRequest{Action: "verify"}, "verify ", ""},
		{SessionRequest{Action: "verify", AuditLog: io.MultiReader(strings.NewReader(strings.Repeat("\n", 1<<20)))}, "verify 1048576 bytes of events", ""},
		{SessionRequest{Action: "end", ID: "3", Reason: "freeze"}, "end 3", " id=3 reason=freeze"},
	} {
		if got, err := querySessions(t, client, tc.request); got != tc.answer || err != nil {
			t.Fatalf("%+v: %q, %v, want %q", tc.request, got, err, tc.answer)
		}
		event := " sessions/" + tc.request.Action + " 1001" + tc.fields + " login-uid=7 session=ID"
		want, got := []string{"before" + event, "200" + event}, []string{<-events}
		if tc.request.Action == "end" {
			want = want[1:]
		} else {
			got = append(got, <-events)
		}
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("events (-want +got):\n%s", d)
		}
	}
}

func TestRefusedRequestsAboutSessions(t *testing.T) {
	c := newControlled(t, func(o *ControlOptions) {
		o.Operations.Sessions = echoSessions
		o.Intended = func(Operated) error { return errors.New("disk full") }
	})
	client := NewClient(c.socket)
	for _, tc := range []struct {
		request SessionRequest
		code    int
		want    string
	}{
		{SessionRequest{Action: "list"}, 503, "recordings are shown only with an audit event: disk full"},
		{SessionRequest{Action: "play", ID: "3"}, 503, "only with an audit event"},
		{SessionRequest{Action: "export", ID: "3"}, 503, "only with an audit event"},
		{SessionRequest{Action: "verify"}, 503, "only with an audit event"},
		{SessionRequest{Action: "play"}, 422, "id is required"},
		{SessionRequest{Action: "play", ID: "a/../../b"}, 422, `"a/../../b" is not the ID of a session`},
		{SessionRequest{Action: "play", ID: "Zx81kq0PmA7bT2vLw9"}, 422, `"[redacted]" is not the ID`},
		{SessionRequest{Action: "play", ID: shellID}, 404, `there is no recording "` + shellID},
		{SessionRequest{Action: "list", Limit: -1}, 422, "limit -1"},
		{SessionRequest{Action: "end", ID: "3", Reason: " "}, 422, "reason is required"},
		{SessionRequest{Action: "end", ID: "3", Reason: "\x1b[2J"}, 422, "printable text"},
		{SessionRequest{Action: "rewind"}, 405, "only GET and HEAD"},
	} {
		_, err := querySessions(t, client, tc.request)
		if refused, ok := errors.AsType[*RefusedError](err); !ok || refused.Code != tc.code || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v, want %d and %q", tc.request, err, tc.code, tc.want)
		}
	}
	if _, err := querySessions(t, client, SessionRequest{Action: "end", ID: "3", Reason: "now"}); err != nil {
		t.Errorf("a shell cannot be ended without an audit log: %v", err)
	}
	if code, _ := c.ask(t, http.MethodPost, sessionsPath+"list", `{"file":"x"}`); code != 400 {
		t.Errorf("an unknown field: %d", code)
	}
	if code, _ := newControlled(t, nil).ask(t, http.MethodPost, sessionsPath+"list", ""); code != 501 {
		t.Errorf("a process without shells: %d", code)
	}
}

// pipes is a listener for a clock that a test controls.
type pipes struct {
	net.Listener
	conns chan net.Conn
	once  sync.Once
}

func (p *pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p *pipes) Close() error { p.once.Do(func() { close(p.conns) }); return nil }

func TestReadersOfRecordingsMayBeSlowButNotMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		content := strings.Repeat("x", 1<<17)
		control, err := NewControl(ControlOptions{
			Status: func() Status { return Status{} }, Ready: func() error { return nil }, Registry: filled().Registry(),
			Operations: Operations{Sessions: func(ctx context.Context, r SessionRequest) (SessionAnswer, error) {
				answer := answerOf(content)
				switch r.Action {
				case "verify":
					time.Sleep(time.Hour)
				case "export": // the file has shrunk
					answer.Size++
				}
				return answer, ctx.Err()
			}},
		})
		if err != nil {
			t.Fatal(err)
		}
		l := &pipes{conns: make(chan net.Conn)}
		go control.Serve(l)
		defer control.Shutdown(context.Background())
		client := NewClient("pipe")
		client.http.Transport.(*http.Transport).DialContext = func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			l.conns <- far
			return near, nil
		}
		if _, err := querySessions(t, client, SessionRequest{Action: "verify"}); err != nil {
			t.Errorf("a verification of an hour: %v", err)
		}
		if _, err := querySessions(t, client, SessionRequest{Action: "export", ID: "3"}); err == nil || !strings.Contains(err.Error(), "was cut short") {
			t.Errorf("a short answer: %v", err)
		}
		synctest.Wait()
		var players []io.ReadCloser
		for range maxSessionReads {
			body, err := client.Sessions(t.Context(), SessionRequest{Action: "play", ID: "3"})
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()
			players = append(players, body)
		}
		if _, err := querySessions(t, client, SessionRequest{Action: "list"}); err == nil || !strings.Contains(err.Error(), "16 commands are reading") {
			t.Errorf("one reader more: %v", err)
		}
		if _, err := querySessions(t, client, SessionRequest{Action: "end", ID: "3", Reason: "now"}); err != nil {
			t.Errorf("end, beside all readers: %v", err)
		}
		time.Sleep(24 * time.Hour)
		if got, err := io.ReadAll(players[0]); string(got) != content || err != nil {
			t.Errorf("after a pause of a day: %d bytes, %v", len(got), err)
		}
	})
}

func TestTheStatusListsALimitedNumberOfShells(t *testing.T) {
	shells := make([]ShellStatus, maxShells+1)
	shells[0].Since = noon.In(time.FixedZone("east", 3600))
	s := Status{Shells: shells}.tidy()
	if len(s.Shells) != maxShells || s.ShellsTotal != maxShells+1 || s.Shells[0].Since != noon {
		t.Errorf("%d of %d shells, the first since %v", len(s.Shells), s.ShellsTotal, s.Shells[0].Since)
	}
}
