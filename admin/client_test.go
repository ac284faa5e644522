package admin

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/testing/port"
)

func askHandler(h http.Handler, method, target, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	r.Host = "localhost"
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func TestClientAndControlAgree(t *testing.T) {
	c := newControlled(t, nil)
	client := NewClient(c.socket)
	defer client.Close()
	ctx := t.Context()

	status, err := client.Status(ctx)
	if err != nil || status.Version != "v1.2.3" {
		t.Errorf("Status: %+v, %v", status, err)
	}
	reloaded, err := client.Reload(ctx, false)
	if err != nil || cmp.Diff([]string{"client bob added"}, reloaded.Changed) != "" {
		t.Errorf("Reload: %+v, %v", reloaded, err)
	}
	revoked, err := client.Revoke(ctx, "alice", 24*time.Hour, "lost")
	if want := (Revoked{Client: "alice", Cut: 3, FollowsPeople: true, Until: noon.Add(24 * time.Hour)}); err != nil || !cmp.Equal(revoked, want) {
		t.Errorf("Revoke: %+v, %v, want %+v", revoked, err, want)
	}
	forever, err := client.Revoke(ctx, "alice", 0, "")
	if want := (Revoked{Client: "alice", Cut: 3, FollowsPeople: true}); err != nil || !cmp.Equal(forever, want) {
		t.Errorf("Revoke without a time: %+v, %v, want %+v", forever, err, want)
	}
	if effect, err := client.Drain(ctx, "prod", "a"); err != nil || effect != (DrainEffect{StillUsed: true}) {
		t.Errorf("Drain: %+v, %v", effect, err)
	}
	if effect, err := client.Undrain(ctx, "prod", "a"); err != nil || effect != (DrainEffect{Unchanged: true}) {
		t.Errorf("Undrain: %+v, %v", effect, err)
	}
	for name, want := range map[string]bool{"alice": true, "bob": false} {
		if lifted, err := client.Lift(ctx, name); err != nil || lifted.Unchanged == want {
			t.Errorf("Lift %s: %+v, %v, want a change: %t", name, lifted, err, want)
		}
	}
	if n := len(c.done); n != 7 {
		t.Errorf("%d operations were done, want 7", n)
	}
}

func TestReloadReportsEveryProblem(t *testing.T) {
	c := newControlled(t, func(o *ControlOptions) {
		o.Operations.Reload = func(context.Context, bool) ([]string, error) {
			return nil, errors.Join(errors.New("k.yaml:3: a"), errors.Join(errors.New("k.yaml:4: b"), errors.New("k.yaml:5: c")))
		}
	})
	client := NewClient(c.socket)
	defer client.Close()
	done, err := client.Reload(t.Context(), false)
	refused, ok := errors.AsType[*RefusedError](err)
	if !ok || refused.Code != 422 || done.Changed != nil || cmp.Diff([]string{"k.yaml:3: a", "k.yaml:4: b", "k.yaml:5: c"}, refused.Problems) != "" {
		t.Errorf("Reload: %q, %#v, want three problems", done.Changed, err)
	}
	if err == nil || err.Error() != "k.yaml:3: a\nk.yaml:4: b\nk.yaml:5: c" {
		t.Errorf("error %q, want a line for each problem", err)
	}
}

func TestAddressesOfAdminServers(t *testing.T) {
	for address, want := range map[string]string{
		"127.0.0.1:9801": "http://127.0.0.1:9801", "http://localhost:9801/": "http://localhost:9801", "[::1]:9801": "http://[::1]:9801",
		"": "", "h": "", ":9801": "", "https://h:1": "", "h:1/metrics": "", "u:p@h:1": "", "h:x": "", "h:1?a": "",
	} {
		c, err := NewAddressClient(address)
		switch {
		case want == "" && err == nil:
			t.Errorf("%q: %s, want an error", address, c.base)
		case want != "" && (err != nil || c.base != want):
			t.Errorf("%q: %v, want %s", address, err, want)
		}
	}
}

func TestAnAddressServesTheStatus(t *testing.T) {
	s := newServer(t, nil)
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer s.Shutdown(t.Context())
	client, err := NewAddressClient(s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if status, err := client.Status(t.Context()); err != nil || status.Version != "v1.2.3" {
		t.Errorf("Status: %+v, %v", status, err)
	}
	if _, err := client.Lift(t.Context(), "alice"); err == nil {
		t.Error("an admin address lifted a revocation")
	}
}

func TestErrorsWhenNothingListens(t *testing.T) {
	dir := t.TempDir()
	stale := filepath.Join(dir, "stale")
	l, err := net.Listen("unix", stale)
	if err != nil {
		t.Fatal(err)
	}
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	l.Close()
	for path, want := range map[string]string{filepath.Join(dir, "none"): "there is no socket", stale: "nothing responds on"} {
		_, err := NewClient(path).Status(t.Context())
		if !errors.Is(err, ErrNotRunning) || !strings.Contains(err.Error(), want+" "+path) {
			t.Errorf("%v, want ErrNotRunning with %q", err, want)
		}
	}
	tcp := port.Reserve(t)
	client, err := NewAddressClient(tcp)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Status(t.Context()); !errors.Is(err, ErrNotRunning) {
		t.Errorf("%v, want ErrNotRunning", err)
	}
}

// TestATimeoutSaysThatTheChangeMayStillHappen lets the kernel accept the
// request, as for a stopped process, which reads it when it resumes.
func TestATimeoutSaysThatTheChangeMayStillHappen(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	const want = "it may still carry out this request"
	if _, err := NewClient(socket).Drain(ctx, "prod", "a"); !errors.Is(err, ErrSilent) || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want ErrSilent with %q", err, want)
	}
	if _, err := NewClient(socket).Status(ctx); !errors.Is(err, ErrSilent) || strings.Contains(err.Error(), want) {
		t.Errorf("%v, want ErrSilent without %q", err, want)
	}
}

func TestPermissionIsExplained(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := os.Chmod(socket, 0o660); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(socket)
	if err != nil {
		t.Fatal(err)
	}
	denied := &net.OpError{Op: "dial", Net: "unix", Err: os.NewSyscallError("connect", syscall.EACCES)}
	text := NewClient(socket).unreachable(denied).Error()
	if want := "the socket " + socket + " is mode 0660 of group " + groupOf(info) + ": run with sudo"; !strings.HasPrefix(text, want) || strings.Contains(text, "join that group") == (groupOf(info) == "root") {
		t.Errorf("%q, want %q", text, want)
	}
	text = NewClient(filepath.Join(socket, "x")).unreachable(denied).Error()
	if want := "is in a directory that you cannot access"; !strings.Contains(text, want) {
		t.Errorf("%q, want %q", text, want)
	}
}

func TestAnswersOfSomethingElse(t *testing.T) {
	for name, tc := range map[string]struct {
		code int
		body string
		want string
	}{
		"a page":               {200, "<html>", "does not respond like kuberelay"},
		"a page that is error": {502, "<html>", "does not respond like kuberelay: HTTP status 502"},
		"another object":       {404, `{"kind":"Pod"}`, "does not respond like kuberelay: HTTP status 404"},
		"a Status of no cause": {403, `{"kind":"Status","message":"no"}`, "no"},
		"a redirect":           {302, "", "does not respond like kuberelay: HTTP status 302"},
		"an endless answer":    {200, strings.Repeat(" ", maxResponse+1), "larger than"},
	} {
		t.Run(name, func(t *testing.T) {
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Location", "http://elsewhere.invalid/")
				w.WriteHeader(tc.code)
				io.WriteString(w, tc.body)
			}))
			defer s.Close()
			client, err := NewAddressClient(s.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			if _, err := client.Status(t.Context()); err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("%v, want %q", err, tc.want)
			}
		})
	}
}

func TestNotFoundListsTheExistingNames(t *testing.T) {
	var many []string
	for range 15 {
		many = append(many, "x")
	}
	for _, tc := range []struct {
		err  NotFoundError
		want string
	}{
		{NotFoundError{Kind: "client", Name: "eve"}, `there is no client "eve"`},
		{NotFoundError{Kind: "cluster", Name: "c", Have: []string{"prod"}}, `there is no cluster "c"; there is prod`},
		{NotFoundError{Kind: "client", Name: "eve", Have: many}, `there is no client "eve"; there are x, x, x, x, x, x, x, x, x, x and 5 more`},
	} {
		if got := tc.err.Error(); got != tc.want {
			t.Errorf("%q, want %q", got, tc.want)
		}
	}
}
