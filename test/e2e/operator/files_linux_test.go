package operator

import (
	"strings"
	"testing"
)

func fileFaults() (all []fault) {
	// The running daemon would not start again, so its status must name the file, too.
	for _, c := range []struct{ command, file, check string }{
		{"chown root", "prod.token", "secret-files"},
		{"chown root", "prod.kubeconfig", "configuration"},
		{"chown root", "tls.key", "files"},
		{"chown root", "relay.key", "files"},
		{"chown root", "gossip.key", "files"},
		{"chown root", "log/audit.jsonl", "audit"},
		{"chown 61235", "prod.token", "configuration"},
		{"chown 61235", "host.yaml", "configuration"},
		{"chmod 644", "tls.key", "secret-files"},
		{"chmod 000", "gossip.key", "secret-files"},
		{"chmod 600", "tls.crt", "configuration"},
		{"chmod 600", "authority.crt", "configuration"},
		{"chmod 600", "host.yaml", "configuration"},
		{"chmod 600", "config.yaml", "configuration"},
		{"chmod 666", "config.yaml", "configuration"},
		{"chown root", "state", "state"},
	} {
		all = append(all, fault{c.command + " " + c.file, func(_ *testing.T, h, _ *host) {
			h.run(c.command + " " + h.path(c.file))
			h.awaitOutput("kuberelay status --control-socket=$DIR/run/admin.sock | grep 'cannot be used'", h.path(c.file))
			h.follow(h.advice(c.check, h.path(c.file)))
		}})
	}
	// These are found before a start.
	for _, c := range []struct{ script, check, text string }{
		{"rm -r log", "audit", "install -d"},
		{"rm -r api", "socket", "install -d"},
		{"chmod 777 api", "socket", "chmod o-w"},
		{"chmod 777 state", "configuration", "chmod go-w"},
		{"chown root state/state.json", "state", "chown"},
	} {
		all = append(all, fault{c.script, func(_ *testing.T, h, _ *host) {
			h.stop()
			h.run("cd $DIR; " + c.script)
			h.follow(h.advice(c.check, c.text))
			h.start()
		}})
	}
	return append(all, fault{"a secret in a directory of root's", func(_ *testing.T, h, _ *host) {
		h.run("cd $DIR; mkdir -m 700 secrets; cp -p gossip.key secrets")
		h.edit("config.yaml", "/gossip.key", "/secrets/gossip.key")
		h.follow(h.advice("secret-files", "may not enter"))
		h.run("kuberelay reload $CONFIG")
		h.awaitHealth("same-configuration")
		h.edit("config.yaml", "/secrets/gossip.key", "/gossip.key")
	}}, fault{"a new gossip key that root has written", func(t *testing.T, h, _ *host) {
		if got := h.run("cd $DIR; kuberelay gossip-key > next.key; stat -c '%u %a' next.key; rm next.key"); got != "61234 600\n" {
			t.Errorf("its owner and mode are %s", got)
		}
	}}, fault{"an empty token file", func(_ *testing.T, h, _ *host) {
		h.run("cp $DIR/prod.token token; : > $DIR/prod.token")
		f := h.advice("files", "the next start would fail without credential prod")
		h.run("cp token $DIR/prod.token")
		h.follow(f)
	}}, fault{"a damaged state file", func(_ *testing.T, h, _ *host) {
		h.stop()
		h.write("state/state.json", []byte("{"))
		file, _, _ := strings.Cut(h.advice("state", "or remove it").Text, ":")
		h.run("rm " + file)
		h.start()
		h.run("rm -f " + file + ".lost") // the operator has seen the loss
	}}, fault{"recordings in a directory of root's", func(_ *testing.T, h, _ *host) {
		h.stop()
		h.run("mkdir $DIR/sessions")
		h.edit("config.yaml", "\nadmin:", "\nrecording: {directory: "+h.path("sessions")+"}\nadmin:")
		h.follow(h.advice("recordings", "chown"))
		h.start()
		h.edit("config.yaml", "\nrecording: {directory: "+h.path("sessions")+"}", "")
		h.restart()
	}})
}
