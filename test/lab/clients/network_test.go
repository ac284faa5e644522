package clients

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

const egressFormat = `apiVersion: apiserver.k8s.io/v1beta1
kind: EgressSelectorConfiguration
egressSelections:
- {name: cluster, connection: {proxyProtocol: HTTPConnect, transport: {uds: {udsName: %q}}}}
`

// startPodNetwork stands in for the network of pods, whose addresses kwok makes
// up. With the flag that it returns, an API server connects to nodes, pods and
// services through it, as through Konnectivity, so nothing leaves this machine.
func startPodNetwork(dir string) (network io.Closer, flag string, err error) {
	socket, config := filepath.Join(dir, "egress.sock"), filepath.Join(dir, "egress.yaml")
	if err := os.WriteFile(config, fmt.Appendf(nil, egressFormat, socket), 0o600); err != nil {
		return nil, "", err
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return nil, "", err
	}
	go http.Serve(listener, http.HandlerFunc(connect))
	return listener, "--egress-selector-config-file=" + config, nil
}

// connect answers an API server's CONNECT. Only kwok has a loopback address.
func connect(w http.ResponseWriter, r *http.Request) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	fmt.Fprint(conn, "HTTP/1.1 200 OK\r\n\r\n")
	if !strings.HasPrefix(r.RequestURI, "127.0.0.1:") {
		answerAsPod(conn)
		return
	}
	node, err := net.Dial("tcp", r.RequestURI)
	if err != nil {
		return
	}
	go func() {
		defer node.Close()
		io.Copy(node, conn)
	}()
	io.Copy(conn, node)
}

// answerAsPod serves the one metric that every pod has.
func answerAsPod(conn net.Conn) {
	if r, err := http.ReadRequest(bufio.NewReader(conn)); err == nil && r.URL.Path == "/metrics" {
		fmt.Fprint(conn, "HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\n\r\nshop_open 1\n")
	}
}
