package listen

import (
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
)

func TestSocketReplacesOneWithAnOverlappingAddress(t *testing.T) {
	for _, c := range []struct{ from, to string }{{"127.0.0.1", "0.0.0.0"}, {"", "127.0.0.1"}, {"127.0.0.1", "localhost"}} {
		t.Run(c.from+" to "+c.to, func(t *testing.T) {
			old, err := Listen(t.Context(), c.from+":0", Options{MaxConnections: -1})
			if err != nil {
				t.Fatal(err)
			}
			defer old.Close()
			port := fmt.Sprint(":", old.Addr().(*net.TCPAddr).Port)
			if _, err := Listen(t.Context(), c.to+port, Options{}); !errors.Is(err, syscall.EADDRINUSE) {
				t.Fatalf("without the replaced socket: %v, want a conflict", err)
			}
			replacing := Options{MaxConnections: -1}
			wantServes := func(l net.Listener) {
				t.Helper()
				client, err := net.Dial("tcp", "127.0.0.1"+port)
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close()
				server, err := l.Accept()
				if err != nil {
					t.Fatal(err)
				}
				server.Close()
			}

			abandoned, err := Listen(t.Context(), c.to+port, replacing, old)
			if err != nil {
				t.Fatal(err)
			}
			abandoned.Close()
			wantServes(old)

			next, err := Listen(t.Context(), c.to+port, replacing, old)
			if err != nil {
				t.Fatal(err)
			}
			defer next.Close()
			if c.to != "localhost" { // a configuration cannot have the very same address twice
				if _, err := Listen(t.Context(), c.from+port, replacing, old); !errors.Is(err, syscall.EADDRINUSE) {
					t.Errorf("a second new socket: %v, want a conflict with the first", err)
				}
			}
			old.Close()
			wantServes(next)
		})
	}
}
