package peercred

import (
	"crypto/rand"
	"errors"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestCheckSaysWhetherCallersCanBeNamed(t *testing.T) {
	open := func(network, address string) net.Listener {
		l, err := net.Listen(network, address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return l
	}
	tcp := open("tcp", "127.0.0.1:0")
	closed := open("tcp", "127.0.0.1:0")
	closed.Close()
	for _, tc := range []struct {
		name     string
		listener net.Listener
		netlink  error
		want     string
	}{
		{"on a loopback address they can", tcp, nil, ""},
		{"on a dual-stack socket they can", open("tcp", ":0"), nil, ""},
		{"in a sandbox without netlink they cannot", tcp, errors.New("no netlink"), "no netlink"},
		{"a Unix socket needs no netlink", open("unix", "@"+rand.Text()), errors.New("no netlink"), ""},
		{"without a socket they cannot", struct{ net.Listener }{tcp}, nil, "has no socket"},
		{"on a closed socket they cannot", closed, nil, "closed"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if tc.netlink != nil {
				ask := kernel.ask
				defer func() { kernel.ask = ask }()
				kernel.ask = func([]byte, []byte) (int, error) { return 0, tc.netlink }
			}
			err := Check(tc.listener)
			if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
				t.Errorf("Check() = %v, want %q", err, tc.want)
			}
		})
	}
}

// wrapped has a socket, and addresses that are not the socket's.
type wrapped struct{ *net.TCPConn }

func (wrapped) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

func TestOnlyTheAddressesOfPackageNetAreTrusted(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := l.(*net.TCPListener).AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if plain, got := Of(server), Of(wrapped{server}); !plain.Known || got != plain {
		t.Errorf("the peer is %+v, and through a wrapper %+v", plain, got)
	}
}

func TestAClientThatIsBoundToTheLoopbackDeviceIsKnown(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		failed := c.Control(func(fd uintptr) { err = syscall.BindToDevice(int(fd), "lo") })
		return errors.Join(failed, err)
	}}
	client, err := dialer.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if got := Of(server); !got.Known || int(got.UID) != os.Geteuid() {
		t.Errorf("the peer is %+v", got)
	}
}
