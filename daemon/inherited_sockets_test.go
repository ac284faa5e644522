package daemon_test

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// unitWithSockets returns the sockets of a unit x, a configuration whose only listener names that unit, and one with
// a second listener at the last socket's address. That listener forbids every path.
func unitWithSockets(t *testing.T, n int) (in listen.Inherited, one, two *config.Configuration) {
	t.Helper()
	in = listen.Inherited{}
	for range n {
		socket, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { socket.Close() })
		in["x"] = append(in["x"], socket)
	}
	one = testdaemon.Configuration(testdaemon.Servers(t, 1))
	one.Log = config.LogConfig{Level: "debug", Format: "json"}
	one.Listeners[0].Address = "systemd:x"
	second := one.Listeners[0]
	second.Name, second.Address = "second", in["x"][n-1].Addr().String()
	second.Filter.RejectPaths = []string{".*"}
	two = new(*one)
	two.Listeners = append(slices.Clone(one.Listeners), second)
	return in, one, two
}

func TestAnInheritedSocketHasOneListener(t *testing.T) {
	t.Parallel()
	for _, byReload := range []bool{false, true} {
		in, first, two := unitWithSockets(t, 2)
		if !byReload {
			first = two
		}
		d, err := daemon.New(first, daemon.Options{
			Inherited: in, ConfigFile: (&testdaemon.Shared{Dir: t.TempDir(), T: t}).File("c", ""),
			Load: func() (*config.Configuration, error) { return two, nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer d.Stop(context.Background())
		if err := d.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := d.Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		for i := range 40 {
			resp, err := client.Get("http://" + in["x"][i%2].Addr().String() + "/version")
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if forbidden := resp.StatusCode == http.StatusForbidden; forbidden != (i%2 == 1) {
				t.Fatalf("by a reload: %t: socket %d responds with %d", byReload, i%2, resp.StatusCode)
			}
		}
	}
}

func TestAListenerWhoseUnitHasNoSocketLeftDoesNotStart(t *testing.T) {
	t.Parallel()
	in, _, two := unitWithSockets(t, 1)
	d, err := daemon.New(two, daemon.Options{Inherited: in})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Stop(context.Background())
	if err := d.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "systemd:x: other listeners have the addresses") {
		t.Errorf("the start: %v", err)
	}
}
