package setup

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/socketunit"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// StaleEntry is an entry of the local users' kubeconfig that can no longer work.
type StaleEntry struct {
	// Problem names the file and the entry, and says what is wrong.
	Problem string
	// Obsolete is true if the entry is for a cluster that the configuration no longer has.
	Obsolete bool
}

// CheckLocalKubeconfig compares the local users' kubeconfig beside a configuration file with the listeners that it
// names. It ignores entries that lead to other machines or programs, and a file that is missing or unreadable.
func CheckLocalKubeconfig(ctx context.Context, file string, cfg *config.Configuration) (stale []StaleEntry) {
	k := openLocalKubeconfig(ctx, file, cfg)
	if k == nil {
		return nil
	}
	for _, name := range k.entryNames() {
		if p := k.problemOf(ctx, name); p != nil {
			stale = append(stale, StaleEntry{Problem: k.describe(name, p), Obsolete: p.kind == clusterRemoved})
		}
	}
	return stale
}

// localKubeconfig is the local users' kubeconfig, with the configuration of the listeners that it names.
type localKubeconfig struct {
	*api.Config
	path   string
	cfg    *config.Configuration // with the real addresses of systemd's sockets
	former *config.Configuration // what the running process may still use
}

// openLocalKubeconfig returns nil if the kubeconfig cannot be loaded, or if file is a draft or a backup, which says
// nothing about the listeners in use.
func openLocalKubeconfig(ctx context.Context, file string, cfg *config.Configuration) *localKubeconfig {
	path := filepath.Join(filepath.Dir(file), clientKubeconfig)
	loaded, err := clientcmd.LoadFromFile(path)
	if err != nil {
		return nil
	}
	k := &localKubeconfig{Config: loaded, path: path, cfg: socketunit.Resolve(ctx, cfg)}
	k.former = k.cfg
	self := sibling{path: file, cfg: cfg}
	for _, s := range siblingsOf(file) {
		if s.cfg != nil && self.isCopyOf(s.cfg) {
			return nil
		}
	}
	return k
}

func (k *localKubeconfig) entryNames() []string { return slices.Sorted(maps.Keys(k.Clusters)) }

func (k *localKubeconfig) describe(name string, p *entryProblem) string {
	return message.OneLine(fmt.Sprintf("the entry %.100q of %s cannot work: %s", name, k.path, p.cause))
}

// problemKind says which part of a cluster entry is out of date.
type problemKind int

const (
	clusterRemoved problemKind = iota // the cluster in its URL
	serverMoved                       // the scheme, address or port of its URL
	untrusted                         // its CA or its tls-server-name
	socketMoved                       // the socket from which its users get tokens
	tokensRefused                     // its users' way to authenticate
)

// entryProblem says why a cluster entry cannot work.
type entryProblem struct {
	kind     problemKind
	cause    string
	server   *url.URL
	listener *config.Listener // nil if none has the entry's address
}

// problemOf returns the first problem of a cluster entry and its users; nil if it has none, or is not for
// this instance.
func (k *localKubeconfig) problemOf(ctx context.Context, name string) *entryProblem {
	entry := k.Clusters[name]
	server, err := url.Parse(entry.Server)
	if err != nil || entry.ProxyURL != "" || !isThisMachine(k.cfg, server.Hostname()) {
		return nil
	}
	l := listenerAt(k.cfg, server)
	problem := func(kind problemKind, format string, args ...any) *entryProblem {
		return &entryProblem{kind: kind, cause: fmt.Sprintf(format, args...), server: server, listener: l}
	}
	if l == nil && !k.hasLostItsListener(ctx, name, server) {
		return nil
	}
	if l != nil && l.Mode.Passes() {
		return nil // the entry is for the API servers behind it
	}
	servesByPath := l == nil || l.Mode == config.Shared
	if cluster := clusterInPath(server); servesByPath && cluster != "" && !slices.Contains(ClusterNames(k.cfg), cluster) {
		return problem(clusterRemoved, "the configuration has no cluster %q", cluster)
	}
	if l == nil || (l.TLS != nil) != (server.Scheme == "https") {
		return problem(serverMoved, "no listener is at %s://%s", server.Scheme, server.Host)
	}
	if err := k.verifyCertificate(entry, server, l); err != nil {
		return problem(untrusted, "it does not trust %s, the certificate of the listener %s (%v)", l.TLS.CertFile, l.Name, err)
	}
	if l.TLS == nil {
		return nil // kubectl sends no token without TLS
	}
	for _, socket := range k.tokenSockets(name) {
		if !slices.Contains(l.Identify, identify.Bearer) {
			return problem(tokensRefused, "its user sends a token, and the listener %s lacks bearer in identify", l.Name)
		}
		if k.hasMoved(ctx, *socket) {
			return problem(socketMoved, "no listener issues its user's tokens at %s", *socket)
		}
	}
	return nil
}

// hasLostItsListener reports whether an entry that names no listener was for one of this instance. It is not if
// it leads to another instance or program, or through a tunnel or a load balancer on this machine.
func (k *localKubeconfig) hasLostItsListener(ctx context.Context, name string, server *url.URL) bool {
	isOwn := func(socket *string) bool { return issuesTokensAt(k.cfg, *socket) || issuesTokensAt(k.former, *socket) }
	switch {
	case !slices.ContainsFunc(k.tokenSockets(name), isOwn):
		return false
	case slices.ContainsFunc(k.cfg.Listeners, socketunit.IsNamed): // its address is unknown
		return false
	case isAdvertised(k.cfg, server): // a router or an ingress translates the port
		return false
	case listenerAt(k.former, server) != nil:
		return true
	}
	return !k.completesHandshake(ctx, k.Clusters[name], server)
}

// hasMoved reports whether a socket no longer issues tokens. One that the configuration lacks may still be
// in use until a reload.
func (k *localKubeconfig) hasMoved(ctx context.Context, socket string) bool {
	if issuesTokensAt(k.cfg, socket) {
		return false
	}
	if issuesTokensAt(k.former, socket) {
		return true
	}
	c, err := (&net.Dialer{Timeout: tryTimeout}).DialContext(ctx, "unix", socket)
	if err != nil {
		return true
	}
	c.Close()
	return false
}

// tokenSockets returns the --socket arguments of the users who run kuberelay credential for a cluster entry.
func (k *localKubeconfig) tokenSockets(name string) (sockets []*string) {
	for _, c := range k.Contexts {
		user := k.AuthInfos[c.AuthInfo]
		if c.Cluster != name || user == nil || user.Exec == nil {
			continue
		}
		if args := user.Exec.Args; len(args) >= 3 && args[0] == "credential" && args[1] == "--socket" {
			sockets = append(sockets, &args[2])
		}
	}
	return sockets
}

// clusterInPath returns the NAME of a URL with the path /clusters/NAME; otherwise "".
func clusterInPath(server *url.URL) string {
	rest, ok := strings.CutPrefix(server.Path, "/clusters/")
	if !ok {
		return ""
	}
	name, _, _ := strings.Cut(rest, "/")
	return name
}

// issuesTokensAt reports whether kuberelay credential may get tokens at a Unix socket.
func issuesTokensAt(cfg *config.Configuration, socket string) bool {
	return slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool {
		if l.Mode != config.Shared || !slices.Contains(l.Identify, identify.UID) {
			return false
		}
		path, isUnix := strings.CutPrefix(l.Address, "unix:")
		if !isUnix {
			return socketunit.IsNamed(l) // its address is unknown
		}
		return isSamePath(strings.TrimPrefix(path, "//"), socket)
	})
}

// isSamePath reports whether two paths lead to one file, which need not exist.
func isSamePath(a, b string) bool {
	if a == b || filestate.SameFile(a, b) {
		return true
	}
	return filepath.Base(a) == filepath.Base(b) && isSamePath(filepath.Dir(a), filepath.Dir(b))
}
