package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// The candidates that pass TCP on, both to the first origin.
const (
	passthrough = "passthrough"
	haproxyTCP  = "haproxy-tcp"
)

const (
	idleConnections  = 5000
	connectionMemory = "KiB/connection"
)

func (c config) passthroughParts() []part {
	both := []string{passthrough, haproxyTCP}
	throughput := func(name, title string, w workload) part {
		return part{
			name: name, title: title, proxies: both, measure: w.measure,
			figures: requestFigures, published: []string{requestCPU},
			limits: []limit{
				{requestRate, haproxyTCP, over, passthrough, 1.11, unlimited}, // 0.9 times HAProxy's
				{requestCPU, passthrough, over, haproxyTCP, unlimited, recorded},
			},
		}
	}
	return []part{
		throughput("tcp-get", "get with TLS passed through", gets),
		throughput("tcp-list", "list with TLS passed through", lists),
		{
			name: "tcp-idle", title: fmt.Sprintf("%d idle connections with TLS passed through", idleConnections),
			proxies: both, fresh: true, leastRounds: 3, measure: measureIdleConnections, figures: []string{connectionMemory}, published: []string{connectionMemory},
			limits: []limit{{connectionMemory, passthrough, alone, "", unlimited, unlimited}},
		},
	}
}

const passthroughConfig = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: bench, kubeconfig: {path: %q}}
listeners:
- {name: local, address: "127.0.0.1:0", mode: passthrough, cluster: bench, maxConnectionsPerAddress: %d}
log: {format: json}
`

const haproxyTCPConfig = `global
    maxconn %d
    nbthread 2
defaults
    mode tcp
    option splice-auto
    timeout connect 60s
    timeout client 10m
    timeout server 10m
listen l
    bind %s
    server s %s
`

func (e environment) startPassing(ctx context.Context, name string) (*proxy, error) {
	const room = idleConnections + 100
	file := filepath.Join(e.dir, name+".conf")
	text, announces, addr := fmt.Sprintf(passthroughConfig, e.kubeconfig, room), announceServe, ""
	cmd := e.serveCommand(ctx, file)
	if name == haproxyTCP {
		program, err := findReference(haproxy)
		if err != nil {
			return nil, err
		}
		if addr, err = launch.FreeAddress("127.0.0.1:0"); err != nil {
			return nil, err
		}
		text, announces = fmt.Sprintf(haproxyTCPConfig, room, addr, e.origin.addrs[0]), ""
		cmd = exec.CommandContext(ctx, program, "-db", "-f", file)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return nil, err
	}
	p, err := startProxy(ctx, announces, addr, cmd)
	if err == nil {
		p.token, p.tls = token, trusting(e.origin.ca) // clients speak with the origin itself
	}
	return p, err
}

// measureIdleConnections returns the resident memory for each connection, after a TLS handshake
// through it. The kernel's memory for sockets is not included.
func measureIdleConnections(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	pause(ctx, env.warmUp)
	before, err := total(p, currentRSS)
	if err != nil {
		return nil, err
	}
	var open []net.Conn
	defer func() {
		for _, c := range open {
			_ = c.Close()
		}
	}()
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: startTimeout}, Config: trusting(env.origin.ca)}
	dialer.Config.CurvePreferences = []tls.CurveID{tls.X25519} // the cheapest
	for range idleConnections {
		c, err := dialer.DialContext(ctx, "tcp", p.addr)
		if err != nil {
			return nil, fmt.Errorf("connection %d: %w", len(open)+1, err)
		}
		open = append(open, c)
	}
	pause(ctx, quietTime)
	after, err := total(p, currentRSS)
	return []float64{float64(after-before) / 1024 / idleConnections}, err
}
