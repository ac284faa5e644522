package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// noon is the time of the control sockets in tests.
var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

// controlled is a running control socket, and what was done through it.
type controlled struct {
	socket string
	done   chan string // operations, as text
	log    *observer.ObservedLogs
	http   *http.Client
}

func newControlled(t *testing.T, change func(*ControlOptions)) *controlled {
	t.Helper()
	core, log := observer.New(zapcore.InfoLevel)
	c := &controlled{socket: filepath.Join(t.TempDir(), "s"), done: make(chan string, 10), log: log}
	o := ControlOptions{
		Status:   func() Status { return Status{Version: "v1.2.3"} },
		Ready:    func() error { return nil },
		Registry: filled().Registry(),
		Log:      zap.New(core),
		Operations: Operations{
			Reload: func(context.Context, bool) ([]string, error) {
				c.done <- "reload"
				return []string{"client bob added"}, nil
			},
			Drain: func(cluster, upstream string, on bool) (DrainEffect, error) {
				c.done <- fmt.Sprintf("drain %s %s %v", cluster, upstream, on)
				return DrainEffect{Unchanged: !on, StillUsed: on}, nil
			},
			Order: func(_ context.Context, o RevokeOrder) (Revoked, error) {
				if o.Lift {
					c.done <- "unrevoke " + o.Client
					return Revoked{Client: o.Client, Unchanged: o.Client != "alice"}, nil
				}
				c.done <- fmt.Sprintf("revoke %s until %v because %q", o.Client, o.Until.Format(time.RFC3339), o.Reason)
				return Revoked{Client: o.Client, Until: o.Until, Cut: 3}, nil
			},
			Approve: func(_ context.Context, request string, by Operator) (GrantStatus, error) {
				c.done <- fmt.Sprintf("approve %s by %d", request, by.UID)
				return GrantStatus{Request: request, Client: "ann", Cluster: "prod", Policy: "all", Until: noon, ApprovedBy: []string{"bob"}}, nil
			},
			Deny: func(_ context.Context, request, _ string) (GrantStatus, error) {
				c.done <- "deny " + request
				return GrantStatus{Request: request, Client: "ann", Cluster: "prod", Policy: "all", For: "1h"}, nil
			},
			RemoveHost: func(_ context.Context, host string, on bool) (HostRemoval, error) {
				c.done <- fmt.Sprintf("remove %s %v", host, on)
				return HostRemoval{Name: host, Running: on}, nil
			},
			DrainHost: func(_ context.Context, on bool) (HostDrain, error) {
				c.done <- fmt.Sprint("drain host ", on)
				return HostDrain{Unsaved: on}, nil
			},
			LogLevel: func(level string) error { c.done <- "level " + level; return nil },
		},
		PeerUID: func(net.Conn) (uint32, bool) { return 1001, true },
	}
	if change != nil {
		change(&o)
	}
	control, err := NewControl(o)
	if err != nil {
		t.Fatal(err)
	}
	control.now = func() time.Time { return noon }
	l, err := net.Listen("unix", c.socket)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- control.Serve(l) }()
	transport := NewClient(c.socket).http.Transport.(*http.Transport)
	c.http = &http.Client{Transport: transport}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		if err := control.Shutdown(context.Background()); err != nil {
			t.Errorf("Shutdown: %v", err)
		}
		if err := <-served; err != nil {
			t.Errorf("Serve: %v, want nil after Shutdown", err)
		}
	})
	return c
}

func (c *controlled) ask(t *testing.T, method, path, body string, header ...string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://localhost"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
		if header[i] == "Host" {
			r.Host = header[i+1]
		}
	}
	response, err := c.http.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	read, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(read)
}

func TestOperations(t *testing.T) {
	c := newControlled(t, nil)
	for _, tc := range []struct {
		name, method, path, body string
		done, answer, log        string
	}{
		{"reload without a body", "POST", "/control/v1/reload", "", "reload", `{"changed":["client bob added"]}`, "changed:[client bob added] operation:reload uid:1001"},
		{"reload", "POST", "/control/v1/reload", "{}", "reload", `{"changed":["client bob added"]}`, "changed:[client bob added] operation:reload uid:1001"},
		{"drain", "POST", "/control/v1/drain", `{"cluster":"prod","upstream":"a:6443"}`, "drain prod a:6443 true", `{"cluster":"prod","upstream":"a:6443","draining":true,"stillUsed":true}`, "cluster:prod operation:drain uid:1001 upstream:a:6443"},
		{"undrain", "POST", "/control/v1/undrain", `{"cluster":"prod","upstream":"a:6443"}`, "drain prod a:6443 false", `{"cluster":"prod","upstream":"a:6443","draining":false,"unchanged":true}`, "cluster:prod operation:undrain uid:1001 upstream:a:6443"},
		{"revoke until it is lifted", "POST", "/control/v1/revoke", `{"client":"alice"}`, `revoke alice until 0001-01-01T00:00:00Z because ""`, `{"client":"alice","cut":3,"followsPeople":true}`, "client:alice cut:3 for: operation:revoke reason: uid:1001"},
		{"revoke for a day", "POST", "/control/v1/revoke", `{"client":"alice","for":"24h","reason":"laptop stolen"}`, `revoke alice until 2026-01-03T12:00:00Z because "laptop stolen"`, `{"client":"alice","cut":3,"until":"2026-01-03T12:00:00Z","followsPeople":true}`, "client:alice cut:3 for:24h operation:revoke reason:laptop stolen uid:1001"},
		{"unrevoke", "POST", "/control/v1/unrevoke", `{"client":"alice"}`, "unrevoke alice", `{"client":"alice"}`, "client:alice operation:unrevoke uid:1001"},
		{"approve", "POST", "/control/v1/approve", `{"request":"3fa9","login":1001}`, "approve 3fa9 by 1001", `{"request":"3fa9","client":"ann","cluster":"prod","policy":"all","reason":"","until":"2026-01-02T12:00:00Z","approvals":0,"approvedBy":["bob"]}`, "approved-by:bob client:ann cluster:prod operation:approve policy:all request:3fa9 uid:1001 until:2026-01-02 12:00:00 +0000 UTC"},
		{"deny", "POST", "/control/v1/deny", `{"request":"3fa9","reason":"no"}`, "deny 3fa9", `{"request":"3fa9","client":"ann","cluster":"prod","policy":"all","reason":"","for":"1h","approvals":0}`, "approved-by: client:ann cluster:prod operation:deny policy:all reason:no request:3fa9 uid:1001 until:0001-01-01 00:00:00 +0000 UTC"},
		{"remove a host", "POST", "/control/v1/remove-host", `{"host":"b"}`, "remove b true", `{"name":"b","running":true}`, "host:b operation:remove-host uid:1001"},
		{"drain this host", "POST", "/control/v1/drain-host", ``, "drain host true", `{"unsaved":true}`, "operation:drain-host uid:1001"},
		{"undrain it", "POST", "/control/v1/undrain-host", ``, "drain host false", `{}`, "operation:undrain-host uid:1001"},
		{"restore a host", "POST", "/control/v1/restore-host", `{"host":"b"}`, "remove b false", `{"name":"b"}`, "host:b operation:restore-host uid:1001"},
		{"log level", "PUT", "/control/v1/log-level", ` {"level":"debug"} `, "level debug", `{"level":"debug"}`, "level:debug operation:log-level uid:1001"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			code, body := c.ask(t, tc.method, tc.path, tc.body)
			if code != 200 || body != tc.answer+"\n" {
				t.Fatalf("%d %s, want 200 %s", code, body, tc.answer)
			}
			if got := <-c.done; got != tc.done {
				t.Errorf("did %q, want %q", got, tc.done)
			}
			lines := c.log.TakeAll()
			last := lines[len(lines)-1] // before the level, its change is logged, too
			if got := fmt.Sprintf("%s %v", last.Message, last.ContextMap()); got != "operator's request map["+tc.log+"]" {
				t.Errorf("log %q, want %q", got, tc.log)
			}
		})
	}
}

func TestOperationsRefuse(t *testing.T) {
	c := newControlled(t, func(o *ControlOptions) { o.Operations.DrainHost = nil })
	for _, tc := range []struct {
		name, method, path, body string
		header                   []string
		code                     int
		cause, message           string
	}{
		{"reading an operation", "GET", "/control/v1/reload", "", nil, 405, "Method", "only POST is served here"},
		{"POST to what is PUT", "POST", "/control/v1/log-level", "", nil, 405, "Method", "only PUT is served here"},
		{"POST to a page", "POST", "/api/v1/status", "", nil, 405, "Method", "only GET and HEAD"},
		{"POST to a profile", "POST", "/debug/pprof/symbol", "", nil, 405, "Method", "only GET and HEAD"},
		{"an operation that is none", "GET", "/control/v1/stop", "", nil, 404, "Path", "no such page"},
		{"one that this process cannot do", "POST", "/control/v1/undrain-host", `{}`, nil, 501, "Operation", "kuberelay serve"},
		{"another site", "POST", "/control/v1/reload", "", []string{"Origin", "http://evil.example.org"}, 403, "CrossSite", "other sites"},
		{"an unknown field", "POST", "/control/v1/revoke", `{"client":"a","force":true}`, nil, 400, "Body", `unknown field "force"`},
		{"a wrong type", "POST", "/control/v1/revoke", `{"client":7}`, nil, 400, "Body", "the body is invalid"},
		{"two objects", "POST", "/control/v1/revoke", `{"client":"a"}{}`, nil, 400, "Body", "more than one"},
		{"half an object", "POST", "/control/v1/revoke", `{"client":`, nil, 400, "Body", "the body is invalid"},
		{"too much", "POST", "/control/v1/revoke", `{"reason":"` + strings.Repeat("x", maxBody) + `"}`, nil, 413, "Body", "larger than 65536 bytes"},
		{"no client", "POST", "/control/v1/revoke", "{}", nil, 422, "Invalid", "client is required"},
		{"no time", "POST", "/control/v1/revoke", `{"client":"a","for":"0s"}`, nil, 422, "Invalid", "want a positive duration"},
		{"days", "POST", "/control/v1/revoke", `{"client":"a","for":"1d"}`, nil, 422, "Invalid", "want a positive duration"},
		{"a reason of two lines", "POST", "/control/v1/revoke", `{"client":"a","reason":"x\ny"}`, nil, 422, "Invalid", "printable"},
		{"a long reason", "POST", "/control/v1/revoke", `{"client":"a","reason":"` + strings.Repeat("x", 257) + `"}`, nil, 422, "Invalid", "at most 256 bytes"},
		{"no upstream", "POST", "/control/v1/drain", `{"cluster":"prod"}`, nil, 422, "Invalid", "upstream are required"},
		{"no request to approve", "POST", "/control/v1/approve", "{}", nil, 422, "Invalid", "request is required"},
		{"to approve as somebody else", "POST", "/control/v1/approve", `{"request":"3fa9","login":1002}`, nil, 422, "Invalid", "you have logged in as the user ID 1002 and run this as 1001"},
		{"no request to deny", "POST", "/control/v1/deny", "{}", nil, 422, "Invalid", "request is required"},
		{"to deny for two lines", "POST", "/control/v1/deny", `{"request":"a","reason":"x\ny"}`, nil, 422, "Invalid", "printable"},
		{"a profile of an hour", "GET", "/debug/pprof/profile?seconds=3600", "", nil, 400, "Seconds", "at most 60"},
		{"a heap profile of an hour", "GET", "/debug/pprof/heap?seconds=61", "", nil, 400, "Seconds", "at most 60"},
		{"a trace of no time", "GET", "/debug/pprof/trace?seconds=NaN", "", nil, 400, "Seconds", "at most 60"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			code, body := c.ask(t, tc.method, tc.path, tc.body, tc.header...)
			var s metav1.Status
			if err := json.Unmarshal([]byte(body), &s); err != nil {
				t.Fatalf("%d %q: no Status: %v", code, body, err)
			}
			if code != tc.code || int(s.Code) != code || string(s.Details.Causes[0].Type) != tc.cause || !strings.Contains(s.Message, tc.message) {
				t.Errorf("%d %s, want %d because of %s with %q", code, body, tc.code, tc.cause, tc.message)
			}
		})
	}
	select {
	case did := <-c.done:
		t.Errorf("%s was done", did)
	default:
	}
}

func TestOperationsThatFail(t *testing.T) {
	for _, tc := range []struct {
		name string
		err  error
		code int
		want []string // problems
	}{
		{"a name that is not there", fmt.Errorf("drain: %w", &NotFoundError{Kind: "upstream", Name: "x", In: "cluster prod", Have: []string{"a", "b"}}), 404, []string{`drain: there is no upstream "x" in cluster prod; there are a, b`}},
		{"what cannot be", &InvalidError{errors.Join(errors.New("one"), errors.New("two"))}, 422, []string{"one", "two"}},
		{"what went wrong", errors.New("state file: no space left on device"), 500, []string{"state file: no space left on device"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newControlled(t, func(o *ControlOptions) {
				o.Operations.Drain = func(string, string, bool) (DrainEffect, error) { return DrainEffect{}, tc.err }
			})
			client := NewClient(c.socket)
			defer client.Close()
			_, err := client.Drain(t.Context(), "prod", "x")
			refused, ok := errors.AsType[*RefusedError](err)
			if !ok || refused.Code != tc.code || cmp.Diff(tc.want, refused.Problems) != "" {
				t.Errorf("%#v, want %d %q", err, tc.code, tc.want)
			}
			if lines := c.log.FilterMessage("operator's request").All(); len(lines) != 1 || lines[0].ContextMap()["error"] != tc.err.Error() {
				t.Errorf("log %v, want one line with the error", lines)
			}
		})
	}
}

func TestTheControlSocketServesThePages(t *testing.T) {
	c := newControlled(t, nil)
	for path, want := range map[string]string{
		"/":                              "/control/v1/",
		"/healthz":                       "ok\n",
		"/readyz":                        "ok\n",
		"/metrics":                       "kuberelay_build_info{",
		"/api/v1/status":                 `"version": "v1.2.3"`,
		"/debug/pprof/":                  "goroutine",
		"/debug/pprof/cmdline":           ".test",
		"/debug/pprof/goroutine?debug=1": "goroutine profile:",
	} {
		if code, body := c.ask(t, "GET", path, ""); code != 200 || !strings.Contains(body, want) {
			t.Errorf("%s: %d %.100q, want 200 with %q", path, code, body, want)
		}
	}
}

func TestTheOperatorIsUnknownWithoutPeerUID(t *testing.T) {
	c := newControlled(t, func(o *ControlOptions) { o.PeerUID = nil })
	c.ask(t, "POST", "/control/v1/reload", "")
	if lines := c.log.All(); len(lines) != 1 || lines[0].ContextMap()["uid"] != "unknown" {
		t.Errorf("log %v, want one line with an unknown uid", lines)
	}
}

func TestNewControlRefusesIncompleteOptions(t *testing.T) {
	if _, err := NewControl(ControlOptions{}); err == nil || !strings.Contains(err.Error(), "Status, Ready and Registry") {
		t.Errorf("error %v, want what is required", err)
	}
}

func TestServeReturnsTheListenersError(t *testing.T) {
	o := ControlOptions{Options: newServer(t, nil).options}
	control, err := NewControl(o)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	if err := control.Serve(l); err == nil || !strings.Contains(err.Error(), "control socket "+l.Addr().String()) {
		t.Errorf("error %v, want it to name the socket", err)
	}
}

func TestShutdownCutsAnOperationThatTakesTooLong(t *testing.T) {
	entered := make(chan struct{})
	o := ControlOptions{Options: newServer(t, nil).options, Operations: Operations{
		Reload: func(ctx context.Context, _ bool) ([]string, error) {
			close(entered)
			<-ctx.Done()
			return nil, ctx.Err()
		},
	}}
	control, err := NewControl(o)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	served, loggedRequest := make(chan error, 1), make(chan error, 1)
	go func() { served <- control.Serve(l) }()
	client := NewClient(l.Addr().String())
	defer client.Close()
	go func() { _, err := client.Reload(context.Background(), false); loggedRequest <- err }()
	<-entered
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := control.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Shutdown: %v, want the context's error", err)
	}
	if err := <-loggedRequest; err == nil {
		t.Error("the reload was answered")
	}
	if err := <-served; err != nil {
		t.Errorf("Serve: %v", err)
	}
}

// Any request is either decoded as documented, or refused without any effect.
func FuzzOperation(f *testing.F) {
	for _, body := range []string{"", "{}", `{"client":"a"}`, `{"client":"a","for":"1h","reason":"r"}`, `{"client":"a"}{}`, `{"Client":"a"}`, "null", "[]", `{"for":"-1h","client":"a"}`} {
		f.Add(body)
	}
	var revoked string
	o := ControlOptions{
		Status: func() Status { return Status{} }, Ready: func() error { return nil }, Registry: NewMetrics(Build{}).Registry(),
		Operations: Operations{Order: func(_ context.Context, o RevokeOrder) (Revoked, error) {
			revoked = o.Client
			if o.Client == "" || len(o.Reason) > message.MaxReason || !o.Until.IsZero() && !o.Until.After(noon) {
				return Revoked{}, fmt.Errorf("called with %+v", o)
			}
			return Revoked{}, nil
		}},
	}
	control, err := NewControl(o)
	if err != nil {
		f.Fatal(err)
	}
	control.now = func() time.Time { return noon }
	f.Fuzz(func(t *testing.T, body string) {
		revoked = ""
		w := askHandler(control.http.Handler, "POST", "/control/v1/revoke", body)
		if w.Code == 200 != (revoked != "") || w.Code >= 500 {
			t.Errorf("%q: %d %s, and %q was revoked", body, w.Code, w.Body, revoked)
		}
	})
}

// Operators type curl --unix-socket S http://x/readyz.
func TestTheSocketAnswersToAnyHost(t *testing.T) {
	c := newControlled(t, nil)
	if code, body := c.ask(t, "GET", "/healthz", "", "Host", "x"); code != http.StatusOK {
		t.Errorf("%d %s", code, body)
	}
}

// TestRootIsWhoLoggedIn: sudo does not make another operator of anybody.
func TestRootIsWhoLoggedIn(t *testing.T) {
	c := newControlled(t, func(o *ControlOptions) { o.PeerUID = func(net.Conn) (uint32, bool) { return 0, true } })
	for body, want := range map[string]string{`{"request":"a","login":1002}`: "approve a by 1002", `{"request":"a"}`: "approve a by 0"} {
		if code, answer := c.ask(t, "POST", "/control/v1/approve", body); code != 200 {
			t.Fatal(answer)
		}
		if got := <-c.done; got != want {
			t.Errorf("%s: %s, want %s", body, got, want)
		}
	}
}
