package autostart

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// serve serves a handler on a socket that belongs to uid.
func serve(t *testing.T, uid int, log *zap.Logger, handler http.HandlerFunc) Proxy {
	t.Helper()
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer socket.Close()
	in, err := OwnerOnly(listen.Inherited{"any.socket": {socket}}, uid, log)
	must(t, err)
	opened, err := in.Listen(t.Context(), "systemd:"+SocketName, listen.Options{})
	must(t, err)
	server := &httptest.Server{Listener: opened[0], Config: &http.Server{Handler: handler}}
	server.Start()
	t.Cleanup(server.Close)
	return Proxy{Port: socket.Addr().(*net.TCPAddr).Port}
}

func TestOtherUsersAreRefused(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	p := serve(t, os.Geteuid()+1, zap.New(core), func(http.ResponseWriter, *http.Request) { t.Error("the request was served") })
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
	_, err = OwnerOnly(nil, 0, zap.NewNop())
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
		err := serve(t, os.Geteuid(), zap.NewNop(), func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(tc.code)
			_, _ = io.WriteString(w, tc.body)
		}).Try(t.Context())
		if tc.want == "" {
			must(t, err)
		} else {
			wantError(t, err, tc.want)
		}
	}
}

func TestAPanicInARefusalClosesTheConnectionAndFreesItsSlot(t *testing.T) {
	o := &owner{log: zap.NewNop(), refusals: make(chan struct{}, 1)}
	client, server := net.Pipe()
	plant.At(t, "refusal of another user")
	o.refuse(server, "planted")
	if answer, err := io.ReadAll(client); err != nil || len(answer) > 0 {
		t.Errorf("read %q, %v, want the connection's end", answer, err)
	}
	o.refusals <- struct{}{} // blocks unless the slot is free again
}

func TestAwaitAnswersUntilTheProblemIsGoneAndLosesNoConnection(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer socket.Close()
	in, err := OwnerOnly(listen.Inherited{"any.socket": {socket}}, os.Geteuid(), zap.NewNop())
	must(t, err)
	problems := make(chan string, 1)
	problems <- "no context"
	close(problems)
	tried := make(chan error, 2)
	go func() {
		for range 2 {
			tried <- Proxy{Port: socket.Addr().(*net.TCPAddr).Port}.Try(t.Context())
		}
	}()
	must(t, Await(in, func() string { return <-problems }))
	wantError(t, <-tried, "kuberelay: no context")

	opened, err := in.Listen(t.Context(), "systemd:"+SocketName, listen.Options{})
	must(t, err)
	server := &httptest.Server{Listener: opened[0], Config: &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}}
	server.Start()
	defer server.Close()
	must(t, <-tried)
}
