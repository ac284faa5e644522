package cli

import (
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/port"
)

func TestHostsTable(t *testing.T) {
	now := time.Now()
	got := hostsTable(admin.Status{
		Listeners: []admin.ListenerStatus{{AdvertiseURL: "https://a"}},
		Peers: []admin.PeerStatus{
			{Name: "a", Self: true, State: admin.PeerAlive, Version: "v1", Address: "10.1.0.1:7946", KeyIDs: []string{"old", "new"}},
			{Name: "b", State: admin.PeerAlive, Version: "v1", Address: "10.1.0.2:7946", KeyIDs: []string{"old"}, ClockOffsetSeconds: -600, LastHeard: now},
			{Name: "c", State: admin.PeerRemoved, Services: map[string]string{"kubectl": "https://c"}},
		},
		RemovedHosts: []admin.RemovedHost{{Name: "c"}, {Name: "d", URLs: []string{"https://d"}}},
	}, now)
	want := `NOTICE: the clock of peer b is 10m0s behind this host's
  → synchronise both clocks with NTP (see timedatectl): grants and timed revocations depend on the time
NOTICE: the gossip key new is missing on b
  → run kuberelay hosts update, or copy the key's file there and reload
NOTICE: host c was removed from the installation, but still runs
  → stop it (docs/hosts.md#remove-a-host), or take it back: run kuberelay hosts remove --undo c

HOST           STATE     HEARD   VERSION   ADDRESS         KEYS      URL
a (this one)   alive     -       v1        10.1.0.1:7946   old,new   https://a
b              alive     0s      v1        10.1.0.2:7946   old       -
c              removed   -       -         -               -         https://c
d              removed   -       -         -               -         https://d
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestCommandsOfClientsUseAllHostsOfTheKubeconfig(t *testing.T) {
	r, kubeconfig := requesting(t)
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections, and never answers
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	text, err := os.ReadFile(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	alive := r.Daemon.Addr("tls").String()
	withServer := func(address string) {
		write(t, kubeconfig, strings.Replace(string(text), alive+`"`, address+`", extensions: [{name: kuberelay/hosts, extension: {urls: ["https://`+alive+`"]}}]`, 1))
	}
	withServer(frozen.Addr().String())
	if got := run(t, "kuberelay", "request", "--reason=ticket", "--kubeconfig", kubeconfig); got.code != 0 || len(r.Daemon.Status().Grants) != 1 {
		t.Errorf("request while the kubeconfig's server is frozen: %+v", got)
	}
	withServer(port.Reserve(t))
	for command, want := range map[string]string{"requests": "of which you are an approver", "doctor": alive + " responds"} {
		if got := run(t, "kuberelay", command, "--kubeconfig", kubeconfig); !strings.Contains(got.stdout, want) {
			t.Errorf("%s while the kubeconfig's server is down: %+v, want %q", command, got, want)
		}
	}
}

func TestAPanicWhileAHostIsAskedCountsAsNoAnswer(t *testing.T) {
	plant.Twice(t, "choice of a host")
	f := &endpointClient{hosts: make([]endpointHost, 2)}
	if err := f.choose(t.Context()); !errors.Is(err, guard.ErrPanicked) {
		t.Errorf("got %v, want the panics", err)
	}
}
