package parity

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	kubeconfigForm = `apiVersion: v1
kind: Config
current-context: one
contexts: [{name: one, context: {cluster: one, user: one}}]
clusters: [{name: one, cluster: {%s}}]
users: [{name: one, user: {%s}}]
`
	haproxyForm = `global
 maxconn 1000
 nbthread 1
defaults
 mode tcp
 timeout connect 10s
 timeout client %[1]d
 timeout server %[1]d
`
	nginxForm = `daemon off;
master_process off;
user root;
pid %[1]s/nginx.pid;
events { worker_connections 1024; }
http {
	access_log off;
	client_body_temp_path %[1]s; proxy_temp_path %[1]s; fastcgi_temp_path %[1]s; uwsgi_temp_path %[1]s; scgi_temp_path %[1]s;
	limit_req_zone all zone=all:1m rate=%[2]dr/s;
	limit_req_status 429;
	upstream api { server unix:%[3]s; keepalive 16; }
	server {
		listen %[4]s ssl http2;
		ssl_certificate %[5]s;
		ssl_certificate_key %[6]s;
		%[7]s
		location / {
			proxy_pass https://api;
			proxy_set_header Host $host;
			proxy_set_header Connection "";
			proxy_http_version 1.1;
			proxy_buffering off;
			proxy_read_timeout 1h;
		}
	}
}
`
	nameServer       = "127.0.0.53"
	silentNameServer = "127.0.0.54"
	gatewayAddress   = "127.0.0.1:8443"
	egressAddress    = "127.0.0.1:3128"
	slowAddress      = "127.0.0.1:3129" // leads to egressAddress
)

// network is one copy of a world.
type network struct {
	*cluster
	*world
	t      *testing.T
	dir    string
	holder int // the process whose namespaces are the network's

	listening               []string // the addresses of the load balancer
	stopBalancer, stopNames func()
}

func startNetwork(t *testing.T, c *cluster, w *world) *network {
	n := &network{cluster: c, world: w, t: t, dir: directory(t), stopNames: func() {}}
	n.listening = []string{firstAddress, secondAddress, laterAddress}
	resolver := "nameserver " + nameServer + "\n"
	script := []string{"ip link set lo up"}
	for _, a := range n.listening {
		script = append(script, "ip address add "+a+" dev lo")
	}
	if w.ipv6Off {
		script = append(script, "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6")
	} else {
		script = append(script, "ip address add "+addressOfIPv6+" dev lo nodad")
		n.listening = append(n.listening, addressOfIPv6)
	}
	lost := "ip daddr " + silentNameServer + " drop;"
	if w.ipv6Lost {
		lost += " ip6 daddr " + addressOfIPv6 + " drop;"
	}
	if w.slowNames {
		resolver = fmt.Sprintf("options timeout:%d\nnameserver %s\n%s", slowLookup/time.Second, silentNameServer, resolver)
	}
	script = append(script,
		"nft 'table inet world { chain input { type filter hook input priority 0; "+lost+" }; }'",
		"mount --bind "+write(t, n.dir, "resolv.conf", resolver)+" /etc/resolv.conf",
		"touch "+n.path("ready"), "exec sleep infinity")
	holder := exec.Command("unshare", "--net", "--mount", "sh", "-ec", strings.Join(script, "\n"))
	n.start(t, n.dir, "namespace", holder)
	n.holder = holder.Process.Pid
	n.await("namespace", func() error { _, err := os.Stat(n.path("ready")); return err })

	n.serveNames(w.addresses...)
	if w.gateway {
		n.startGateway()
	}
	n.startBalancer()
	if w.egress {
		n.startEgress()
	}
	return n
}

func (n *network) path(name string) string { return filepath.Join(n.dir, name) }

// launch runs a program in the network.
func (n *network) launch(name string, words ...string) (stop func()) {
	return n.start(n.t, n.dir, name, exec.Command("nsenter", slices.Concat([]string{"--net", "--mount", "--target", strconv.Itoa(n.holder)}, words)...))
}

// serve runs a program in the network, and waits until it listens.
func (n *network) serve(name, address string, words ...string) (stop func()) {
	stop = n.launch(name, words...)
	n.await(name, func() error {
		conn, err := n.dial(address)
		if err == nil {
			conn.Close()
		}
		return err
	})
	return stop
}

// await waits for a program, and shows its output if that is in vain.
func (n *network) await(name string, ready func() error) {
	n.t.Helper()
	await(n.t, name, func() error {
		if err := ready(); err != nil {
			return fmt.Errorf("%w\n%s", err, n.output(name))
		}
		return nil
	})
}

// output returns the last lines that a program has printed.
func (n *network) output(name string) string {
	text, _ := os.ReadFile(n.path(name + ".log"))
	lines := slices.Collect(strings.Lines(string(text)))
	return strings.Join(lines[max(0, len(lines)-20):], "")
}

// dial connects to an IP address in the network.
func (n *network) dial(address string) (conn net.Conn, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // and never unlocked, so that the thread ends with the goroutine
		var namespace *os.File
		if namespace, err = os.Open(fmt.Sprintf("/proc/%d/ns/net", n.holder)); err != nil {
			return
		}
		defer namespace.Close()
		if err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = net.DialTimeout("tcp", address, 5*time.Second)
		}
	}()
	<-done
	return conn, err
}

// serveNames starts a name server, in place of the one before, at which the server's name has these addresses.
func (n *network) serveNames(addresses ...string) {
	n.stopNames()
	words := []string{
		"dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/test/",
		"--bind-interfaces", "--listen-address=" + nameServer,
	}
	for _, a := range addresses {
		words = append(words, "--host-record="+serverName+","+a)
	}
	n.stopNames = n.serve("dnsmasq", nameServer+":53", words...)
}

func (n *network) startGateway() {
	var rule string
	switch {
	case n.limitsRate:
		rule = fmt.Sprintf("limit_req zone=all burst=%d nodelay;", 2*requestLimit)
	case n.health == 200:
		rule = `location ~ ^/(readyz|livez|healthz) { default_type text/html; return 200 "<html>All is well.</html>"; }`
	case n.health != 0:
		rule = fmt.Sprintf("location ~ ^/(readyz|livez|healthz) { return %d; }", n.health)
	}
	file := write(n.t, n.dir, "nginx.conf", fmt.Sprintf(nginxForm, n.dir, requestLimit, n.socket, gatewayAddress, n.certificate, n.key, rule))
	n.serve("nginx", gatewayAddress, "nginx", "-e", "stderr", "-c", file)
}

func (n *network) startBalancer() {
	idle, next := time.Hour, "unix@"+n.socket
	if n.cutsIdle {
		idle = idleCut
	}
	if n.gateway {
		next = gatewayAddress
	}
	text := fmt.Sprintf(haproxyForm, idle.Milliseconds()) + "listen api\n server next " + next + "\n"
	for _, a := range n.listening {
		text += " bind " + a + ":443\n"
	}
	switch {
	case n.rejectsSurplus:
		text += fmt.Sprintf(" tcp-request connection reject if { fe_conn gt %d }\n", connectionLimit)
	case n.queuesSurplus:
		text += fmt.Sprintf(" maxconn %d\n backlog 1000\n", connectionLimit)
	}
	n.stopBalancer = n.serve("haproxy", n.listening[0]+":443", "haproxy", "-db", "-f", write(n.t, n.dir, "haproxy.cfg", text))
}

func (n *network) restartBalancer() {
	n.stopBalancer()
	n.startBalancer()
}

func (n *network) startEgress() {
	host, port, _ := net.SplitHostPort(egressAddress)
	file := write(n.t, n.dir, "tinyproxy.conf", fmt.Sprintf("Listen %s\nPort %s\nTimeout 3600\nMaxClients 500\nLogLevel Warning\n", host, port))
	n.serve("tinyproxy", egressAddress, "tinyproxy", "-d", "-c", file)
	if n.slowEgress {
		text := fmt.Sprintf(haproxyForm, time.Hour.Milliseconds()) + fmt.Sprintf(
			"listen slow\n bind %s\n tcp-request inspect-delay %d\n tcp-request content accept if WAIT_END\n server egress %s\n",
			slowAddress, slowTunnel.Milliseconds(), egressAddress)
		n.serve("delay", slowAddress, "haproxy", "-db", "-f", write(n.t, n.dir, "delay.cfg", text))
	}
}

// startProxy starts `PROGRAM proxy`, and returns its socket.
func (n *network) startProxy(program string) (socket string) {
	cluster := fmt.Sprintf("server: %q, tls-server-name: %s, certificate-authority: %q", "https://"+serverName, certificateName, n.CAFile())
	switch {
	case n.slowEgress:
		cluster += fmt.Sprintf(", proxy-url: %q", "http://"+slowAddress)
	case n.egress:
		cluster += fmt.Sprintf(", proxy-url: %q", "http://"+egressAddress)
	}
	kubeconfig := write(n.t, n.dir, "kubeconfig", fmt.Sprintf(kubeconfigForm, cluster, fmt.Sprintf("token: %q", n.Token(n.user()))))
	socket = n.path("proxy.sock")
	n.launch("proxy", program, "proxy", "--kubeconfig="+kubeconfig, "--unix-socket="+socket)
	n.await("proxy", func() error {
		if text, _ := os.ReadFile(n.path("proxy.log")); !strings.Contains(string(text), "Starting to serve") {
			return errors.New("it does not serve")
		}
		return nil
	})
	return socket
}
