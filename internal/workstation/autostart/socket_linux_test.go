package autostart

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// activated is a proxy whose socket systemd has opened.
type activated struct {
	Proxy
	user   User
	in     listen.Inherited
	secure *frontend.OptionalTLS
}

// activate returns a proxy whose socket belongs to uid.
func activate(t *testing.T, uid int, log *zap.Logger) activated {
	t.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { socket.Close() })
	m := newMachine(t)
	a := activated{Proxy: m.install(m.request("")), user: m.User}
	a.secure = m.TLS(listen.Inherited{"any.socket": {boundTo{port: a.Port}}}, log)
	a.Port = socket.Addr().(*net.TCPAddr).Port
	a.in, err = OwnerOnly(listen.Inherited{"any.socket": {socket}}, uid, a.secure, log)
	must(t, err)
	return a
}

// serve serves a handler over TLS.
func (a activated) serve(t *testing.T, handler http.HandlerFunc) activated {
	t.Helper()
	opened, err := a.in.Listen(t.Context(), "systemd:"+SocketName, listen.Options{})
	must(t, err)
	server := &httptest.Server{Listener: opened[0], Config: &http.Server{Handler: handler}}
	server.TLS = &tls.Config{Certificates: []tls.Certificate{a.secure.Certificate}}
	server.StartTLS()
	t.Cleanup(server.Close)
	return a
}

func (a activated) try(t *testing.T) error { return a.user.Try(t.Context(), a.Proxy) }

func TestTheContextTrustsNoOtherProgramAtItsPort(t *testing.T) {
	own := activate(t, os.Geteuid(), zap.NewNop())
	other := activate(t, os.Geteuid(), zap.NewNop())
	own.Port = other.serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the other proxy got a request") }).Port
	wantError(t, own.try(t), "unknown authority")
}

func TestASystemThatCannotNameUsersIsReportedAtTheStart(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer socket.Close()
	core, logs := observer.New(zap.WarnLevel)
	_, err = OwnerOnly(listen.Inherited{"any.socket": {struct{ net.Listener }{socket}}}, 0, nil, zap.New(core))
	if err != nil || logs.FilterMessageSnippet("cannot say which user connects").Len() != 1 {
		t.Errorf("%v, and the log has %v", err, logs.All())
	}
}

func TestOtherUsersAreRefused(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	p := activate(t, os.Geteuid()+1, zap.New(core)).serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the request was served") })
	response, err := http.Get("http://" + p.Address())
	must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusForbidden || !strings.Contains(string(body), "this port is for user ID") || logs.Len() != 1 {
		t.Errorf("%s, %s, %v, %d warnings", response.Status, body, err, logs.Len())
	}
	if got := response.Header.Get("Warning"); !strings.Contains(got, "this port is for user ID") {
		t.Errorf("the warning is %q, want the reason, which kubectl drops during discovery", got)
	}
	_, err = OwnerOnly(nil, 0, nil, zap.NewNop())
	wantError(t, err, "no socket")
}

func TestTheOwnerIsServedAndTrySaysWhatIsWrong(t *testing.T) {
	for _, tc := range []struct {
		code       int
		body, want string
	}{
		{200, "{}", ""}, {403, `{"kind":"Status"}`, ""}, {403, `{"Message":"unknown token"}`, "unknown token"},
		{503, `{"message":"log in"}`, "log in"}, {502, "<html>", "502 Bad Gateway"},
	} {
		err := activate(t, os.Geteuid(), zap.NewNop()).serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tc.code)
			_, _ = io.WriteString(w, tc.body)
		}).try(t)
		if tc.want == "" {
			must(t, err)
		} else {
			wantError(t, err, tc.want)
		}
	}
}

func TestAwaitAnswersUntilTheProblemIsGoneAndLosesNoConnection(t *testing.T) {
	a := activate(t, os.Geteuid(), zap.NewNop())
	problems := make(chan string, 1)
	problems <- "no context"
	close(problems)
	tried := make(chan error, 2)
	go func() {
		for range 2 {
			tried <- a.try(t)
		}
	}()
	must(t, Await(a.in, func() string { return <-problems }))
	wantError(t, <-tried, "kuberelay: no context")

	a.serve(t, func(http.ResponseWriter, *http.Request) {})
	must(t, <-tried)
}
