package cli

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/port"
)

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
