package systemd

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// patience is how long a host may take to notice something.
const waitLimit = time.Minute

// What an operator does after the setup: as root, with the commands of the manual, and while
// bob sends the load of the check hosts through his proxy. Each step continues from the previous one.
func TestOperatingAService(t *testing.T) {
	machines := setUpService(t)
	hosts, first := machines[:3], machines[0]
	// Reads start at a fixed rate, and pile up while a busy machine stalls. These limits admit all that a read's timeout allows.
	first.run(`sed -i 's/^- name: "bob"$/&\n  limits: {requestsPerSecond: 1000, burst: 6000, maxInFlight: 6000}/' ` + configFile)
	first.follow("kuberelay hosts update")
	for _, h := range hosts {
		h.awaitOutput("kuberelay reload", "client bob changed")
	}
	first.run("kuberelay rbac > roles.yaml && kubectl --kubeconfig=admin.kubeconfig apply -f roles.yaml")
	first.run("kuberelay kubeconfig --client=alice > stolen.kubeconfig && kuberelay kubeconfig --client=bob > bob.kubeconfig")
	first.copyTo(machines[3], "bob.kubeconfig", "alice:")
	l := startLaptop(t, machines[3], "/bob.kubeconfig")
	l.watches, l.reads = 50, 200
	l.awaitHosts(hosts)
	awaitHealth(hosts)
	l.exemptFromFlowControl("bob")

	l.underLoad("secrets are given to root, and the doctor's advice is followed", func() { secretsGivenAway(l, hosts) })
	l.underLoad("a laptop is stolen", func() {
		first.awaitAnswer(hosts, "stolen.kubeconfig", served)
		first.follow(recipe(t, "revoke.md", "Revoke a stolen certificate")...)
		first.run("mv alice-new.kubeconfig alice.kubeconfig")
		first.awaitAnswer(hosts, "stolen.kubeconfig", "revoked")
		first.awaitAnswer(hosts, "alice.kubeconfig", served)
	})
	l.underLoad("a host misses a change of the key", func() { missedKeyChange(l, hosts) })
	l.underLoad("all hosts are drained and restarted in turn", func() {
		for left := slices.Clone(hosts); len(left) > 0; {
			// The host in use goes first, so that the watches have to move.
			at := max(0, slices.Index(left, l.inUse(hosts)))
			h := left[at]
			left = slices.Delete(left, at, at+1)
			before, watches := h.property("kuberelay", "MainPID"), l.upstream(h).Streams
			if out := h.follow(recipe(t, "hosts.md", "Drain a host for maintenance")...); !strings.Contains(out, "drained") || h.property("kuberelay", "MainPID") == before {
				t.Errorf("%s was not drained and restarted", h.name)
			}
			l.deliverEvent()
			t.Logf("%s was restarted with %d watches", h.name, watches)
			l.awaitHosts(hosts)
		}
	})
	awaitHealth(hosts)
	stolenAuthority(t, hosts)
}

// served is part of the answer to a request that a host has passed on.
const served = `"kind":"Namespace"`

// awaitAnswer waits until each of the hosts answers a kubeconfig on this one with a text. Whether the
// kubeconfig trusts the host does not matter, since a thief would not care.
func (h *host) awaitAnswer(hosts []*host, kubeconfig, text string) {
	h.t.Helper()
	for _, at := range hosts {
		h.awaitOutput("kubectl --kubeconfig="+kubeconfig+" --insecure-skip-tls-verify --server=https://"+at.dnsName()+":8443 get --raw=/api/v1/namespaces/default", text)
	}
}

// awaitHealth waits until root's check, status and doctor succeed on all hosts, with both peers alive.
func awaitHealth(hosts []*host) {
	awaitService(hosts)
	for _, h := range hosts {
		h.awaitOutput("kuberelay check && kuberelay status && kuberelay doctor && echo all is well", "all is well")
	}
}

var advised = regexp.MustCompile(`(?m)run ((?:chown|systemctl) .*)$`)

// followAdvice runs the commands that root's doctor names, of which there must be some.
func (h *host) followAdvice() {
	h.t.Helper()
	out, _ := h.try("kuberelay doctor")
	var commands []string
	for _, match := range advised.FindAllStringSubmatch(out, -1) {
		commands = append(commands, match[1])
	}
	if slices.Sort(commands); len(commands) == 0 {
		h.t.Fatalf("the doctor names no command:\n%s", out)
	}
	h.follow(slices.Compact(commands)...)
}

func secretsGivenAway(l *laptop, hosts []*host) {
	h := hosts[1]
	h.run("cd /etc/kuberelay && chown root prod.kubeconfig prod.token tls.key relay.key gossip.key")
	h.awaitOutput("kuberelay status", "run chown kuberelay /etc/kuberelay/gossip.key")
	h.followAdvice()
	h.run("systemctl stop kuberelay")
	h.followAdvice() // systemctl start
	h.run("sed -i 's/:9801/:9803/' " + configFile + " && kuberelay reload")
	h.followAdvice() // systemctl restart
	h.run("curl -s http://127.0.0.1:9803/healthz && sed -i 's/:9803/:9801/' " + configFile + " && systemctl restart kuberelay")
	awaitHealth(hosts)
	l.awaitHosts(hosts)
}

func missedKeyChange(l *laptop, hosts []*host) {
	first, away, lines := hosts[0], hosts[2], recipe(l.t, "certificates.md", "Rotate the gossip key")
	away.run("systemctl stop kuberelay ssh")
	first.follow(lines[0])
	if out, err := first.try(lines[1]); err == nil || !strings.Contains(out, away.dnsName()+": failed") {
		l.t.Errorf("the update does not fail for the host that is away: %v\n%s", err, out)
	}
	for _, h := range hosts[:2] {
		h.awaitOutput("kuberelay hosts list | grep 'this one' | grep -c ,", "0") // it has dropped the old key
	}
	away.run("systemctl start kuberelay ssh")
	for _, h := range hosts {
		h.awaitOutput("kuberelay status", "it has another gossip key than this host")
		h.awaitOutput("kuberelay doctor", "this host's key is in /etc/kuberelay/gossip.key")
	}
	if out := first.run("kuberelay revoke alice"); !strings.Contains(out, "no response from "+away.dnsName()) {
		l.t.Errorf("the revocation does not warn of the host that is alone:\n%s", out)
	}
	first.awaitAnswer(hosts[2:], "alice.kubeconfig", served)

	first.follow(lines[1] + " " + away.dnsName())
	first.awaitAnswer(hosts, "alice.kubeconfig", "revoked")
	awaitHealth(hosts)
	if out := first.run("kuberelay revoke --lift alice"); strings.Contains(out, "no response") {
		l.t.Errorf("the warning has outlived its cause:\n%s", out)
	}
	first.awaitAnswer(hosts, "alice.kubeconfig", served)
	first.awaitAnswer(hosts, "stolen.kubeconfig", "revoked")
	l.awaitHosts(hosts)
}

func stolenAuthority(t *testing.T, hosts []*host) {
	first, old := hosts[0], map[*host]tls.Certificate{}
	first.run("cp alice.kubeconfig old.kubeconfig")
	for _, h := range hosts {
		var err error
		old[h], err = tls.LoadX509KeyPair(filepath.Join(h.files, "etc/kuberelay/relay.crt"), filepath.Join(h.files, "etc/kuberelay/relay.key"))
		must(t, err)
	}
	awaitRelays := func(accept bool) {
		for _, from := range hosts {
			for _, to := range slices.DeleteFunc(slices.Clone(hosts), func(h *host) bool { return h == from }) {
				from.await("the relay of "+to.name+" to judge the old certificate of "+from.name, waitLimit, func() string {
					if got := from.relayAccepts(to, old[from]); got != accept {
						return map[bool]string{true: "it accepts it", false: "it refuses it"}[got]
					}
					return ""
				})
			}
		}
	}
	awaitRelays(true)

	first.follow(recipe(t, "certificates.md", "Rotate a compromised CA")...)
	awaitRelays(false)
	for _, kubeconfig := range []string{"stolen.kubeconfig", "old.kubeconfig", "bob.kubeconfig"} {
		first.awaitAnswer(hosts, kubeconfig, "You must be logged in")
	}
	for _, h := range hosts {
		first.awaitOutput("kubectl --kubeconfig=alice.kubeconfig --server=https://"+h.dnsName()+":8443 get --raw=/api/v1/namespaces/default", served)
		h.run("systemctl restart kuberelay") // the new files must have the owner that it needs
	}
	awaitHealth(hosts)
	awaitRelays(false)
}

// relayAccepts reports whether another host's relay accepts a certificate from this one. A relay
// that does waits for a request, unless a reload closes the connection; one that does not sends an alert.
func (h *host) relayAccepts(to *host, certificate tls.Certificate) bool {
	h.t.Helper()
	socket, err := h.inside().dial(h.t.Context(), "tcp4", net.JoinHostPort(to.address, "7947"))
	must(h.t, err)
	defer socket.Close()
	conn := tls.Client(socket, &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &certificate, nil
	}})
	must(h.t, conn.Handshake())
	must(h.t, conn.SetDeadline(time.Now().Add(time.Second)))
	_, err = conn.Read(make([]byte, 1))
	if err != nil && strings.Contains(err.Error(), "remote error: tls") {
		return false
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) && !errors.Is(err, io.EOF) {
		h.t.Fatalf("the relay of %s neither waits nor refuses: %v", to.name, err)
	}
	return true
}
