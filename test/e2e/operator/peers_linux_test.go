package operator

import (
	"strings"
	"testing"
)

var peerFaults = []fault{
	{"a host has missed a change of the key", func(_ *testing.T, first, second *host) {
		second.stop()
		first.run("kuberelay gossip-key > $DIR/gossip.key; kuberelay reload $CONFIG")
		second.start()
		f := first.advice("gossip", "key is in "+first.path("gossip.key"))
		second.advice("gossip", "key is in "+second.path("gossip.key"))
		second.awaitOutput("kuberelay status $CONFIG", "this host is alone")
		first.update(second, f)
	}},
	{"a host without a host file has another key", func(_ *testing.T, first, second *host) {
		first.stop()
		first.run("cp $DIR/config.yaml before; kuberelay gossip-key > $DIR/gossip.key")
		first.run("sed -i -E '/^hostFile:/d; s/[{](host|address)[}]/" + first.address + "/' $DIR/config.yaml")
		first.edit("config.yaml", "\ngossip:", "\ngossip:\n  nodeName: "+first.address+"\n  peers: ["+second.address+"]")
		first.start()
		first.advice("gossip", "copy the newer of the two keys")
		second.run("cp " + first.path("gossip.key") + " $DIR/gossip.key; kuberelay reload $CONFIG")
		first.awaitHealth("same-configuration")
		first.run("cp before $DIR/config.yaml")
		first.restart()
	}},
	{"a new key is on only one host", func(_ *testing.T, first, second *host) {
		first.run("kuberelay gossip-key > $DIR/gossip.key; kuberelay reload $CONFIG")
		first.update(second, first.advice("keys", "is missing on "+second.address))
	}},
	{"a host does not accept its peer's network", func(_ *testing.T, first, second *host) {
		first.edit("config.yaml", "\ngossip:", "\ngossip:\n  allowedCIDRs: ["+first.address+"/32]")
		first.advice("gossip", "add that address to gossip.allowedCIDRs in "+first.path("config.yaml"))
		second.advice("gossip", "gossip.allowedCIDRs must contain this host's address")
		first.edit("config.yaml", "/32]", "/32, "+second.address+"/32]")
		first.awaitHealth("same-configuration")
		first.edit("config.yaml", "\n  allowedCIDRs: ["+first.address+"/32, "+second.address+"/32]", "")
	}},
	{"a peer has moved to another address", func(t *testing.T, first, second *host) {
		first.edit("host.yaml", "\npeers:", "\npeers:\n- {name: "+second.address+", address: "+second.address+"9}")
		first.run("kuberelay reload $CONFIG")
		wantConfirmed(t, first)
	}},
	{"a host was stopped", func(_ *testing.T, first, second *host) {
		second.stop()
		first.advice("gossip", "start kuberelay there")
		second.start()
	}},
	{"a host is gone for good, and then comes back", func(_ *testing.T, first, second *host) {
		second.stop()
		first.follow(first.advice("gossip", "it was stopped"))
		first.awaitHealthAlone()
		second.start()
		first.advice("gossip", "was removed from the installation, but still runs")
		second.follow(second.advice("gossip", "was removed from the installation"))
		first.run("kuberelay hosts add $CONFIG --replace " + second.address + " > /dev/null") // as that command advises
	}},
	{"a host was added and never set up", func(t *testing.T, first, second *host) {
		first.run("kuberelay hosts add $CONFIG " + first.address + "9 > unused.bundle; kuberelay reload $CONFIG")
		first.follow(first.advice("gossip", "nothing listens at"))
		second.awaitHealth()
		wantConfirmed(t, first)
	}},
	{"a drain was forgotten", func(_ *testing.T, first, second *host) {
		first.run("kuberelay hosts drain $CONFIG")
		second.advice("drained", "undrain it there")
		first.follow(first.advice("drained", "run kuberelay"))
	}},
	{"the hosts' configurations differ", func(_ *testing.T, first, second *host) {
		first.edit("config.yaml", "/readyz, ", "/readyz, /healthz, ")
		first.update(second, second.advice("same-configuration", "kuberelay hosts update"))
	}},
}

// update runs the kuberelay hosts update that a finding advises, with an ssh that leads to the other host's directory.
func (h *host) update(other *host, f finding) {
	h.t.Helper()
	h.write("ssh", []byte(`exec sh -c "$2 --config=`+other.path("config.yaml")+`"`))
	h.run(f.commands()[0] + " $CONFIG --ssh='sh " + h.path("ssh") + "'")
}

// awaitHealthAlone waits until the doctor only remarks that there is no peer to relay through.
func (h *host) awaitHealthAlone() {
	h.t.Helper()
	await(h.t, "the finding about the peer to go", func() string {
		for _, f := range h.troubles("$CONFIG") {
			if f.Check != "relay" {
				return f.Text
			}
		}
		return ""
	})
}

// wantConfirmed fails unless all hosts confirm a revocation.
func wantConfirmed(t *testing.T, h *host) {
	t.Helper()
	if out := h.run("kuberelay revoke $CONFIG bob; kuberelay revoke $CONFIG --lift bob"); strings.Contains(out, "warning") {
		t.Errorf("a revocation warns without a cause:\n%s", out)
	}
}
