package frontend

import (
	"errors"
	"net"
	"os"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

func TestAReloadChangesOnlyTheModeOfTheListenersOwnSocket(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket has to be short
	inherited, err := new(net.ListenConfig).Listen(t.Context(), "unix", "systemd.sock")
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close()
	if err := os.Chmod("systemd.sock", 0o600); err != nil {
		t.Fatal(err)
	}
	o := Options{Log: zap.NewNop(), Inherited: listen.Inherited{"api.socket": {inherited}}}

	for path, want := range map[string]os.FileMode{"own.sock": 0o660, "systemd.sock": 0o600} {
		t.Run(path, func(t *testing.T) {
			c := config.DefaultListener("api", listen.Unix(path), "test")
			c.SocketMode = 0o666
			l := New(c, o)
			if err := errors.Join(l.Update(&Service{Config: c}), l.Open(t.Context())); err != nil {
				t.Fatal(err)
			}
			defer l.Close()

			c.SocketMode = 0o660
			if err := errors.Join(l.CheckBound(c), l.Update(&Service{Config: c})); err != nil {
				t.Fatal(err)
			}
			info, err := os.Stat(path)
			if err != nil {
				t.Fatal(err)
			}
			if got := info.Mode().Perm(); got != want {
				t.Errorf("mode %04o, want %04o", got, want)
			}
		})
	}
}
