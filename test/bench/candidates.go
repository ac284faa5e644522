package main

import (
	"context"
	"os/exec"
	"slices"
	"strings"
)

// The names of the candidates.
const (
	relay         = "kuberelay"     // kuberelay proxy
	served        = "serve"         // kuberelay serve: TLS, a token, impersonation, an audit log
	noResume      = "no-resume"     // its streams end with their API server
	manyUpstreams = "100-upstreams" // it knows manyOrigins
	sharedAudited = "shared"        // kuberelay serve: identity by uid, 10,000 clients, an audit log
	sharedQuiet   = "shared-without-audit"
	sharedByFew   = "shared-10-clients"
	kubectl       = "kubectl"
	haproxy       = "haproxy"
	haproxyServe  = "haproxy-serve" // TLS, a token, a log line
	nginx         = "nginx"
	direct        = "direct" // no proxy: CPU time and memory are the origin's
)

// multiplexing follows the name of an HAProxy that sends its requests to the origins over HTTP/2,
// and so several with one system call. kuberelay does not for concurrent reads: see docs/adr/0003.
const multiplexing = "-multiplexing"

var candidates = []string{
	relay, served, noResume, manyUpstreams, sharedAudited, sharedQuiet, sharedByFew, multiplexed,
	kubectl, haproxy, haproxyServe, haproxyHTTP2, bare, nginx, direct, passthrough, haproxyTCP,
}

const (
	manyOrigins = 100
	manyClients = 10000
	fewClients  = 10
)

// start returns when the candidate serves.
func (e environment) start(ctx context.Context, name string) (*proxy, error) {
	single := func(program string, origins int, more ...string) (*proxy, error) {
		args := append([]string{"proxy", "--kubeconfig", e.kubeconfig, "--port", "0"}, more...)
		if e.tunneling {
			args = append(args, "--reject-paths=^$") // the default rejects exec
		}
		if origins > 1 {
			args = append(args, "--servers", strings.Join(e.servers(origins), ","))
		}
		return startProxy(ctx, announceProxy, "", exec.CommandContext(ctx, program, args...))
	}
	if e.rested != nil {
		return e.rested.take(name)
	}
	if name == earlier {
		e.kuberelay, name = e.before, e.subject
	}
	switch name {
	case relay:
		return single(e.kuberelay, e.origins)
	case noResume:
		return single(e.kuberelay, e.origins, "--resume-streams=false")
	case manyUpstreams:
		p, err := single(e.kuberelay, manyOrigins)
		pause(ctx, quietTime) // for their first probes
		return p, err
	case kubectl:
		return single(e.kubectl, 1)
	case sharedAudited:
		return e.serve(ctx, manyClients, "", e.audited(name))
	case sharedQuiet:
		return e.serve(ctx, manyClients, "")
	case sharedByFew:
		return e.serve(ctx, fewClients, "", e.audited(name))
	case served, multiplexed:
		d, err := e.startDaemon(ctx)
		if err != nil {
			return nil, err
		}
		if name == served {
			return d.secure, nil
		}
		return d.overHTTP2(), nil
	case likeUnit:
		e.tokenClients, e.variables = stalledClients, []string{unitMemoryLimit, "GOGC=100"}
		return e.start(ctx, multiplexed)
	case distantServe:
		return e.startDistantServe(ctx)
	case passthrough, haproxyTCP:
		return e.startPassing(ctx, name)
	case webSocket, webSocketRecorded, webSocketEncrypted, overSPDY, overSPDYRecorded:
		return e.startForShells(ctx, name)
	case servedMetrics:
		return e.startForScrapes(ctx)
	case plainKubectl, underRun:
		return &proxy{command: e.getPods(name)}, nil
	case inShell:
		return e.startShell(ctx)
	case throughProxy:
		p, err := single(e.kuberelay, e.origins)
		if err == nil {
			p.command = append(e.getPods(name), "--server=http://"+p.addr)
		}
		return p, err
	case bare:
		return e.startBare(ctx)
	case direct:
		return e.origin.direct(), nil
	}
	return e.startReference(ctx, name)
}

// needs reports whether the run needs a program.
func (c config) needs(program string) bool {
	if c.overhead {
		return program == kubectl || program == haproxy
	}
	return !c.soak && !c.scale && !c.connections && c.profile == "" && slices.ContainsFunc(c.selected(), func(p part) bool {
		return p.client != "" && (program == p.client || program == nginx) ||
			slices.ContainsFunc(p.proxies, func(name string) bool { return slices.Contains(programsOf(name), program) })
	})
}

// programsOf returns the programs that a candidate runs.
func programsOf(name string) []string {
	switch strings.TrimSuffix(name, multiplexing) {
	case haproxy, haproxyServe, haproxyHTTP2, haproxyTCP, haproxyMetrics:
		return []string{haproxy}
	case kubectl, plainKubectl:
		return []string{kubectl}
	case underRun, inShell, throughProxy:
		return []string{relay, kubectl}
	case nginx, direct, bare, earlier:
		return []string{name}
	}
	return []string{relay}
}

// versions returns what the programs that take part say about themselves.
func (c config) versions(ctx context.Context) map[string]string {
	versions := make(map[string]string)
	for name, command := range map[string][]string{
		relay: {c.kuberelay, "version"}, earlier: {c.before, "version"}, kubectl: {c.kubectl, "version", "--client"},
		haproxy: {haproxy, "-v"}, nginx: {nginx, "-v"}, wrk: {wrk, "-v"}, h2load: {h2load, "--version"},
	} {
		if c.needs(name) && !isMissing(name) {
			versions[name] = versionOf(ctx, command[0], command[1:]...)
			if name == relay || name == earlier {
				versions[name] += ", " + optimization(command[0])
			}
		}
	}
	return versions
}
