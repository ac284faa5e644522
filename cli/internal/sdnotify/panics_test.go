package sdnotify

import (
	"context"
	"net"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// Only the context's end closes a connection that is not answered.
func TestACheckEndsDespiteAPanic(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	plant.At(t, "listener check end")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		_, _ = c.Read(make([]byte, 1))
		cancel() // while the check waits for an answer
		<-ended
	}()
	if err := Answers(ctx, l.Addr()); err == nil {
		t.Error("it answers")
	}
}
