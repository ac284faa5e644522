package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

const startTimeout = 30 * time.Second

// proxy is a running candidate.
type proxy struct {
	addr      string // host:port
	host      string // the Host header of a caller; "": addr
	pid       int
	tls       *tls.Config     // of its clients; nil: plain HTTP
	http2     bool            // its clients speak HTTP/2 alone
	token     string          // what its clients send as a bearer token, if anything
	workers   bool            // its child processes do the work
	process   *launch.Process // nil if the process is another's to stop
	log       string          // the file with its standard error
	shells    *shellSetup     // only in the part "shells"
	command   []string        // only in the parts that time commands
	variables []string        // further ones for the command
	switches  float64         // context switches a minute; only in the part "rest"
}

var panicked = regexp.MustCompile(`(?im)^.*(\bpanic|DATA RACE|fatal error:)`)

// checkLog returns an error if the process has logged a panic or a race.
func (p *proxy) checkLog() error {
	said, err := os.ReadFile(p.log)
	if at := panicked.FindIndex(said); at != nil {
		return fmt.Errorf("the log says: %.8000s", said[at[0]:])
	}
	return err
}

// stop ends the process, by force if necessary.
func (p *proxy) stop() {
	if p.process == nil {
		return
	}
	_ = os.Remove(p.log)
	_ = p.process.Stop(5 * time.Second)
	if p.shells != nil {
		_ = os.RemoveAll(p.shells.directory) // the run removes what is left
	}
}

// environment is what all candidates are given.
type environment struct {
	config
	dir, kubeconfig string
	user            string // the fields of the kubeconfig's user, in YAML; "": the token
	origin          *origins
	near            *environment // the same without the distance; nil if there is none
	rested          rested       // nil except in the part "rest"
	watching        bool         // the part is about watches
	tunneling       bool         // the part is about exec or port-forward
	metricsAddress  string       // of an installation; "": it has none
	subject         string       // the part's first candidate, which -before runs with the earlier program
	tokenClients    int          // further clients of serve: see tokenOf
	variables       []string     // further environment variables of serve, and of runCommand
}

func (e environment) writeKubeconfig() error {
	return e.writeKubeconfigFor("https://"+e.origin.addrs[0], cmp.Or(e.user, "token: "+token))
}

func (e environment) writeKubeconfigFor(server, user string) error {
	text := fmt.Sprintf(`apiVersion: v1
kind: Config
current-context: bench
clusters:
- {name: bench, cluster: {server: "%s", certificate-authority-data: %s}}
users:
- {name: bench, user: {%s}}
contexts:
- {name: bench, context: {cluster: bench, user: bench}}
`, server, base64.StdEncoding.EncodeToString(e.origin.ca), user)
	return os.WriteFile(e.kubeconfig, []byte(text), 0o600)
}

// servers are the first n origins, except the one that the kubeconfig names.
func (e environment) servers(n int) []string {
	var urls []string
	for _, a := range e.origin.addrs[1:n] {
		urls = append(urls, "https://"+a)
	}
	return urls
}

// serveCommand returns the command that serves a configuration file. Its cache is removed with the run's directory.
func (e environment) serveCommand(ctx context.Context, file string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, e.kuberelay, "serve", "--config", file)
	cmd.Env = slices.Concat(cmd.Environ(), []string{"XDG_CACHE_HOME=" + filepath.Join(e.dir, "cache")}, e.variables)
	return cmd
}

// What begins the line with which a proxy announces its address.
const (
	announceProxy = launch.Proxy
	announceServe = "Serving local on "
)

// startProxy starts cmd and returns when it serves. announces begins the line
// in which it prints its address; "": it prints none.
func startProxy(ctx context.Context, announces, addr string, cmd *exec.Cmd) (_ *proxy, err error) {
	logFile, err := os.CreateTemp("", "kuberelay-bench-*.log")
	if err != nil {
		return nil, err
	}
	p := &proxy{addr: addr, log: logFile.Name()}
	defer func() {
		if _ = logFile.Close(); err != nil {
			p.stop()
			_ = os.Remove(p.log)
		}
	}()
	cmd.Env = append(cmd.Environ(), "GOMAXPROCS=2") // as many cores as HAProxy and nginx get
	cmd.Stderr = logFile
	if announces == "" {
		cmd.Stdout = logFile
	}
	if p.process, err = launch.Start(cmd); err != nil {
		return nil, err
	}
	p.pid = cmd.Process.Pid
	if announces == "" {
		return p, awaitPort(ctx, addr)
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if p.addr, err = p.process.Address(ctx, announces); err != nil {
		said, _ := os.ReadFile(p.log)
		return nil, fmt.Errorf("%w; its log: %s", err, said)
	}
	return p, nil
}

// awaitPort returns when addr accepts connections.
func awaitPort(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
		if err == nil {
			return c.Close()
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return err
		}
	}
}
