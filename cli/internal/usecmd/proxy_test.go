package usecmd

import (
	"errors"
	"net"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/frontend"
)

func TestOnlyTheProxysOwnPortGetsTheAdviceAboutPort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, taken := net.Listen("tcp", l.Addr().String())
	inUse := func(network string) error { return &net.OpError{Op: "listen", Net: network, Err: errors.Unwrap(taken)} }
	for name, c := range map[string]struct {
		err  error
		want bool
	}{
		"its port":           {&frontend.OpenError{Err: inUse("tcp")}, true},
		"its Unix socket":    {&frontend.OpenError{Err: inUse("unix")}, false},
		"the admin server's": {inUse("tcp"), false},
	} {
		if got := isPortTaken(errors.Join(c.err)); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestWhichProxiesFollowTheKubeconfig(t *testing.T) {
	for _, tc := range []struct {
		args []string
		want bool
	}{
		{[]string{"--context=a"}, false},
		{[]string{"--follow-kubeconfig"}, true},
		{[]string{"--socket-activation"}, false},
		{[]string{"--socket-activation", "--context=a"}, true},
		{[]string{"--socket-activation", "--context=a", "--follow-kubeconfig=false"}, false},
	} {
		fs := NewProxy(command.Streams{}).Flags()
		if err := fs.Parse(tc.args); err != nil {
			t.Fatal(err)
		}
		if got := followsKubeconfig(fs); got != tc.want {
			t.Errorf("%q: %v, want %v", tc.args, got, tc.want)
		}
	}
}
