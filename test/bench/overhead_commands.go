package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// reportWholeCommands compares kubectl get pods through each proxy with a direct one, and kuberelay
// credential with that of the earlier kuberelay.
func reportWholeCommands(ctx context.Context, e environment, out io.Writer) error {
	socket := filepath.Join(e.dir, "api.sock")
	bastion, err := e.startBastion(ctx, socket)
	if err != nil {
		return err
	}
	defer bastion.stop()
	proxies := make(map[string]*proxy)
	for _, name := range []string{kubectl, haproxyTCP, relay} {
		if proxies[name], err = e.start(ctx, name); err != nil {
			return err
		}
		defer proxies[name].stop()
	}
	plugin := fmt.Sprintf("exec: {apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, command: %q, args: [credential, %q]}",
		e.kuberelay, "--socket="+socket)
	var all []work
	var commands []*getPods
	for _, c := range []struct {
		name   string
		limit  float64
		proxy  *proxy // nil: none
		scheme string
		user   string
	}{
		{"direct", unlimited, nil, "https", "token: " + token},
		{"kubectl proxy", unlimited, proxies[kubectl], "http", ""},
		{"HAProxy", unlimited, proxies[haproxyTCP], "https", "token: " + token},
		{"kuberelay proxy", unlimited, proxies[relay], "http", ""},
		{"kuberelay serve with a token", unlimited, bastion, "https", "token: " + clientToken},
		{"kuberelay serve with kuberelay credential", 1.2, bastion, "https", plugin},
	} {
		command, err := e.newGetPods(ctx, c.proxy, c.scheme, c.user)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		commands = append(commands, command)
		all = append(all, work{c.name, c.limit, command.measure})
	}
	const title = "kubectl get pods"
	err = compareWork(ctx, out, title, e.rounds*commandRounds, all...)
	for i, command := range commands {
		if command.proxy != nil {
			fmt.Fprintf(out, "%s, %s: %.1f ms more in the proxy\n", title, all[i].name, spreadOf(command.ofProxy).median)
		}
	}
	return errors.Join(err, reportCredential(ctx, e, out, socket))
}

func reportCredential(ctx context.Context, e environment, out io.Writer, socket string) error {
	credentialOf := func(program string) func(context.Context) (time.Duration, error) {
		e := e
		e.kuberelay = program
		return func(ctx context.Context) (time.Duration, error) {
			return e.runCommand(ctx, "ExecCredential", "credential", "--socket="+socket)
		}
	}
	return compareWork(ctx, out, "kuberelay credential", e.rounds*commandRounds,
		work{earlier, unlimited, credentialOf(e.before)}, work{"now", e.maxGrowth, credentialOf(e.kuberelay)})
}

// startBastion starts serve with a socket that issues tokens, and returns its TLS listener.
func (e environment) startBastion(ctx context.Context, socket string) (*proxy, error) {
	address, err := launch.FreeAddress("127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p, err := e.serve(ctx, fewClients, fmt.Sprintf(`- {name: tokens, address: "unix:%s", mode: shared, cluster: bench, identify: [uid]}
- {name: secure, address: %q, mode: shared, cluster: bench, identify: [bearer], tls: {certFile: %[3]q, keyFile: %[3]q}}
`, socket, address, e.origin.certFile), e.audited("bastion"))
	if err != nil {
		return nil, err
	}
	p.addr = address
	return p, nil
}

// getPods is kubectl get pods with a kubeconfig of its own.
type getPods struct {
	env     environment
	proxy   *proxy    // nil: kubectl connects directly
	ofProxy []float64 // the proxy's CPU time during each run, in milliseconds
}

// newGetPods runs the command once, which fills the discovery cache. user has the fields of the
// kubeconfig's user, in YAML.
func (e environment) newGetPods(ctx context.Context, p *proxy, scheme, user string) (_ *getPods, err error) {
	address := e.origin.addrs[0]
	if p != nil {
		address = p.addr
	}
	if e.dir, err = os.MkdirTemp(e.dir, "kubectl-"); err != nil {
		return nil, err
	}
	e.kubeconfig = filepath.Join(e.dir, "kubeconfig")
	if err := e.writeKubeconfigFor(scheme+"://"+address, user); err != nil {
		return nil, err
	}
	g := &getPods{env: e, proxy: p}
	_, err = g.run(ctx)
	return g, err
}

// run returns the CPU time of kubectl and of its credential plugin.
func (g *getPods) run(ctx context.Context) (time.Duration, error) {
	cmd := exec.CommandContext(ctx, g.env.kubectl, "get", "pods")
	cmd.Env = g.env.commandVariables()
	said, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(said), "bench-pod") {
		return 0, errors.Join(err, fmt.Errorf("kubectl does not list the pod: %s", said))
	}
	return usedBy(cmd), nil
}

// measure is run, and also records the proxy's CPU time.
func (g *getPods) measure(ctx context.Context) (own time.Duration, _ error) {
	if g.proxy == nil {
		return g.run(ctx)
	}
	used, err := cpuTimeDuring(g.proxy.pid, func() (err error) {
		own, err = g.run(ctx)
		return err
	})
	g.ofProxy = append(g.ofProxy, used.Seconds()*1000)
	return own, err
}
