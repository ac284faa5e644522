package socketunit

import (
	"net"
	"net/http"
	"os"
	"testing"

	"github.com/kuberelay/kuberelay/config"
)

const systemctl = `#!/bin/sh
case "$5" in
tls.socket | "kuberelay*.socket") printf '[::]:8443 (Stream)\n127.0.0.1:8001 (Stream)\n' ;;
api.socket) echo '/run/kuberelay/api.sock (Stream)' ;;
esac
`

func TestAddressesComeFromTheProcessOrFromSystemd(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/systemctl", []byte(systemctl), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	var c config.Configuration
	c.Admin.ControlSocket = dir + "/s"
	socket, err := net.Listen("unix", c.Admin.ControlSocket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Write([]byte(`{"listeners": [{"name": "systemd:running", "address": "127.0.0.1:9"}]}`))
	})}
	go server.Serve(socket)
	defer server.Close()
	for address, want := range map[string]string{
		"systemd:running": "127.0.0.1:9", "systemd:tls.socket": ":8443", "systemd:api.socket": "unix:///run/kuberelay/api.sock",
		"systemd:unknown": "systemd:unknown", "127.0.0.1:1": "127.0.0.1:1",
	} {
		c.Listeners = []config.Listener{{Name: address, Address: address}, {Address: ":2"}}
		if got := Resolve(t.Context(), &c).Listeners[0].Address; got != want || c.Listeners[0].Address != address {
			t.Errorf("%s is %s, want %s; the original has %s", address, got, want, c.Listeners[0].Address)
		}
	}
	c.Listeners = []config.Listener{{Address: "systemd:tls.socket"}, {Address: ":8443"}}
	if got := Resolve(t.Context(), &c).Listeners[0].Address; got != "127.0.0.1:8001" {
		t.Errorf("beside a listener at its first socket, the unit is at %s", got)
	}
	for address, want := range map[string]bool{":8443": true, "127.0.0.1:8001": true, ":8001": false} {
		if got := Holds(t.Context(), address); got != want {
			t.Errorf("a unit holds %s: %t", address, got)
		}
	}
}
