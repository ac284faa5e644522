package listen

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAListenerAdoptsTheInheritedSocketThatHasItsAddress(t *testing.T) {
	dir := t.TempDir()
	in := Inherited{}
	defer in.Close()
	for name, address := range map[string][2]string{"local": {"tcp", "127.0.0.1:0"}, "all": {"tcp", ":0"}, "api": {"unix", dir + "/s"}} {
		l, err := net.Listen(address[0], address[1])
		if err != nil {
			t.Fatal(err)
		}
		in[name] = []net.Listener{l}
	}
	os.Chmod(dir+"/s", 0o666)
	os.Symlink(dir, filepath.Join(dir, "l"))
	port := func(name string) string {
		_, port, _ := net.SplitHostPort(in[name][0].Addr().String())
		return ":" + port
	}
	for _, c := range []struct {
		address         string
		mode            os.FileMode
		adopts, refused string
	}{
		{address: "127.0.0.1" + port("local"), adopts: "local"},
		{address: "localhost" + port("local"), adopts: "local"},
		{address: port("all"), adopts: "all"},
		{address: "0.0.0.0" + port("all"), adopts: "all"},
		{address: Unix(dir + "/s"), mode: 0o666, adopts: "api"},
		{address: Unix(dir + "/l/s"), mode: 0o666, adopts: "api"},
		{address: Unix(dir + "/s"), refused: "admits more users"},
		{address: "127.0.0.1" + port("all"), refused: "socket all listens on"},
		{address: port("local"), refused: "socket local listens on"},
	} {
		opened, err := in.Replace(t.Context(), c.address, Options{SocketMode: c.mode}, in["local"])
		if (err == nil) != (c.refused == "") || err != nil && !strings.Contains(err.Error(), c.refused) {
			t.Fatalf("%s: %v, want %q", c.address, err, c.refused)
		}
		if err := in.CheckMode(c.address, c.mode); (err != nil) != (c.refused == "admits more users") {
			t.Errorf("%s: a reload to the mode %o: %v", c.address, c.mode, err)
		}
		for _, l := range opened {
			want := in[c.adopts][0].Addr()
			if l.Close(); l.Addr().String() != want.String() {
				t.Errorf("%s listens on %s, want %s", c.address, l.Addr(), want)
			}
			conn, err := net.Dial(want.Network(), want.String())
			if err != nil {
				t.Fatalf("%s: the socket has ended with its listener: %v", c.address, err)
			}
			conn.Close()
		}
	}
}
