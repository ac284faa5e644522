package listen

import (
	"net"
	"slices"
	"strings"
	"testing"
)

func TestAnAddressWinsOverTheNameOfItsSocket(t *testing.T) {
	in := Inherited{}
	for range 2 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		in["x"] = append(in["x"], l)
	}
	first, second := in["x"][0].Addr().String(), in["x"][1].Addr().String()
	all := []string{"systemd:x", second}
	if got := SocketsFor(t.Context(), in, "systemd:x", all)["x"]; !slices.Equal(got, in["x"][:1]) {
		t.Errorf("the name has %d sockets, want only the first", len(got))
	}
	if got := SocketsFor(t.Context(), in, second, all)["x"]; !slices.Contains(got, in["x"][1]) {
		t.Error("the address does not get its socket")
	}
	_, err := SocketsFor(t.Context(), in, "systemd:x", append(all, first)).Listen(t.Context(), "systemd:x", Options{})
	if err == nil || !strings.Contains(err.Error(), "a socket of its own") {
		t.Errorf("with no socket left: %v", err)
	}
}
