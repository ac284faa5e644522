package hangup

import (
	"io"
	"net"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func pair(t *testing.T) (client *net.TCPConn, server net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

func TestEveryKindOfEndIsReportedOnce(t *testing.T) {
	p := Poller{last: 1<<32 - 50} // keys have two halves
	defer p.Close()
	plant.At(t, "clients' hang-ups") // and the ends gather until it has started again
	var reported sync.WaitGroup
	for i := range 90 {
		client, server := pair(t)
		_, _ = io.WriteString(client, "unread")
		end := []func() error{client.Close, client.CloseWrite, func() error { _ = client.SetLinger(0); return client.Close() }}[i%3]
		if i%2 == 0 {
			_ = end() // before it is watched
		}
		reported.Add(1)
		if p.Watch(server, reported.Done) == nil {
			t.Fatal("a socket cannot be watched")
		}
		_ = end()
	}
	reported.Wait()
}

func TestNothingElseIsReported(t *testing.T) {
	var p Poller
	defer p.Close()
	talker, server := pair(t)
	p.Watch(server, func() { t.Error("data is taken for the end") })
	_, _ = io.WriteString(talker, "more")
	forgotten, server := pair(t)
	p.Watch(server, func() { t.Error("a forgotten connection is reported") }).Forget()
	forgotten.Close()
	last, server := pair(t)
	reported := make(chan struct{})
	p.Watch(server, func() { close(reported) })
	last.Close()
	<-reported
}

func TestInputIsReportedOnceForEachCall(t *testing.T) {
	var p Poller
	defer p.Close()
	client, server := pair(t)
	reported := make(chan string, 3)
	w := p.Watch(server, func() { reported <- "hang-up" })
	expect := func(want string) {
		t.Helper()
		if got := <-reported; got != want {
			t.Fatalf("%s is reported, want %s", got, want)
		}
	}
	w.OnInput(func() { reported <- "new input" })
	_, _ = io.WriteString(client, "unread")
	expect("new input")
	w.OnInput(func() { reported <- "unread input" })
	expect("unread input")
	client.Close()
	expect("hang-up")
	w.OnInput(func() { t.Error("input is reported after the hang-up") })
}

func TestConnectionsThatCannotBeWatched(t *testing.T) {
	var p Poller
	pipe, _ := net.Pipe()
	closed, open := pair(t)
	closed.Close()
	if p.Watch(pipe, nil) != nil || p.Watch(closed, nil) != nil {
		t.Error("a connection without a socket is watched")
	}
	if p.Watch(open, func() {}) == nil || p.Watch(open, nil) != nil {
		t.Error("a connection is not watched exactly once")
	}
	if p.Close(); p.Watch(open, nil) != nil {
		t.Error("a closed poller watches")
	}
}
