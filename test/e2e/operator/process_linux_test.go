package operator

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
)

var processFaults = []fault{
	{"the daemon does not run", func(_ *testing.T, h, _ *host) {
		h.stop()
		h.serve(strings.Fields(h.advice("process", "as the user 61234").commands()[0])[1:]...)
	}},
	{"the configuration is invalid", func(_ *testing.T, h, _ *host) {
		h.edit("config.yaml", "\npolicies:", "\npolices:")
		f := h.advice("configuration", h.path("config.yaml"))
		h.edit("config.yaml", "\npolices:", "\npolicies:")
		h.follow(f)
	}},
	{"a reload was refused", func(_ *testing.T, h, _ *host) {
		h.run("chmod 644 $DIR/gossip.key; ! kuberelay reload $CONFIG; chmod 600 $DIR/gossip.key")
		h.follow(h.advice("in-force", "the last reload was refused"))
	}},
	{"a change has escaped the daemon", func(_ *testing.T, h, _ *host) {
		// The file keeps its size and time, and the daemon does not look at it in between.
		h.daemon.Cmd.Process.Signal(syscall.SIGSTOP)
		h.run("cp -p $DIR/config.yaml before")
		h.edit("config.yaml", "# See docs", "# SEE docs")
		h.run("touch -r before $DIR/config.yaml")
		h.daemon.Cmd.Process.Signal(syscall.SIGCONT)
		h.follow(h.advice("in-force", "is not the configuration in effect"))
	}},
	{"a copy of the configuration was edited", func(_ *testing.T, h, _ *host) {
		h.run("cd $DIR; (cat config.yaml; echo 'log: {level: warn}') > next.yaml; chmod 644 next.yaml")
		h.follow(h.adviceWith("--config=$DIR/next.yaml", "in-force", "is not the configuration in effect"))
		h.awaitOutput("kuberelay status $CONFIG", "configuration reloaded")
		h.awaitOutput("kuberelay reload $CONFIG | grep -A9 'The last change was loaded'", "log")
		h.edit("config.yaml", "log: {level: warn}\n", "")
	}},
	{"a change waits for a restart", func(_ *testing.T, h, _ *host) {
		h.edit("config.yaml", ":9801", ":9802")
		h.advice("in-force", "restart kuberelay")
		h.restart()
		h.awaitHealth("same-configuration")
		h.edit("config.yaml", ":9802", ":9801")
		h.restart()
	}},
	{"another program has a listener's port", func(t *testing.T, h, _ *host) {
		h.stop()
		other, err := net.Listen("tcp", h.address+":8443")
		must(t, err)
		h.advice("port", "ss -ltnp")
		h.awaitOutput("ss -ltnp | grep "+h.address+":8443", fmt.Sprint("pid=", os.Getpid()))
		other.Close()
		h.start()
	}},
	{"another program has the gossip port", func(t *testing.T, h, _ *host) {
		h.stop()
		other, err := net.ListenPacket("udp", h.address+":7946")
		must(t, err)
		h.advice("udp", "ss -lunp")
		h.start()
		h.advice("gossip", "ss -lntup")
		h.awaitOutput("kuberelay status $CONFIG", "gossip is not running")
		h.awaitOutput("ss -lntup | grep "+h.address+":7946", fmt.Sprint("pid=", os.Getpid()))
		other.Close()
	}},
	{"the host has lost its address", func(_ *testing.T, h, _ *host) {
		h.stop()
		own, lost := `address: "`+h.address+`"`, `address: "192.0.2.1"`
		// Only on loopback do these have the host's address.
		h.run("cp $DIR/config.yaml before; sed -i -E 's/[{]address[}]:(8001|980.)/" + h.address + ":\\1/' $DIR/config.yaml")
		h.edit("host.yaml", own, lost)
		h.advice("port", "(see ip address) in "+h.path("host.yaml"))
		h.edit("host.yaml", lost, own)
		h.run("cp before $DIR/config.yaml")
		h.start()
	}},
	{"gossip has an address that the host has lost", func(_ *testing.T, h, _ *host) {
		h.stop()
		h.edit("config.yaml", "{address}:7946", "192.0.2.1:7946")
		h.start()
		h.advice("gossip", "gossip.bindAddress in "+h.path("config.yaml"))
		h.edit("config.yaml", "192.0.2.1:7946", "{address}:7946")
		h.restart()
	}},
}
