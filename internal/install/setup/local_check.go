package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// LocalProblem is a problem of the local users' kubeconfig.
type LocalProblem struct {
	// Text names the file, and says what is wrong.
	Text   string
	Remedy string
	// Broken is true if an entry for a configured cluster cannot work.
	Broken bool
}

// CheckLocalKubeconfig compares the local users' kubeconfig beside a configuration file with the listeners that it
// names. It ignores entries that lead to other machines or programs, and a missing file.
func CheckLocalKubeconfig(ctx context.Context, file string, cfg *config.Configuration) (problems []LocalProblem) {
	k, err := openLocalKubeconfig(ctx, file, cfg)
	if err != nil {
		return []LocalProblem{{Text: err.Error(), Remedy: fixUnreadable}}
	}
	if k == nil {
		return nil
	}
	for _, name := range k.entryNames() {
		switch p := k.problemOf(ctx, name); {
		case p == nil:
		case p.kind == clusterRemoved:
			problems = append(problems, LocalProblem{Text: k.describe(name, p), Remedy: "to delete it, run kuberelay renew"})
		default:
			problems = append(problems, LocalProblem{
				Text: k.describe(name, p), Remedy: "run kuberelay renew, which repairs it or says what to do",
				Broken: p.kind != otherClustersPort,
			})
		}
	}
	for _, cluster := range k.missingClusters() {
		problems = append(problems, LocalProblem{Text: k.describeMissing(cluster), Remedy: "to add it, run kuberelay renew"})
	}
	if p := k.checkCurrentContext(); p != nil {
		problems = append(problems, *p)
	}
	return problems
}

const fixUnreadable = "correct the file, and let all users read it"

// VerifiesByOtherName reports whether the local users' kubeconfig reaches a listener at a host, and trusts its
// certificate under a tls-server-name.
func VerifiesByOtherName(ctx context.Context, file string, cfg *config.Configuration, listener, host string) bool {
	k, _ := openLocalKubeconfig(ctx, file, cfg) // CheckLocalKubeconfig reports an error
	if k == nil {
		return false
	}
	for _, entry := range k.Clusters {
		server, err := url.Parse(entry.Server)
		if err != nil || entry.TLSServerName == "" || !isLoopback(host) || !isLoopback(server.Hostname()) {
			continue
		}
		if l := listenerAt(k.cfg, server); l != nil && l.Name == listener && k.verifyCertificate(entry, server, l) == nil {
			return true
		}
	}
	return false
}

// localKubeconfig is the local users' kubeconfig, with the configuration of the listeners that it names.
type localKubeconfig struct {
	*api.Config
	path   string
	cfg    *config.Configuration // with the real addresses of systemd's sockets
	former *config.Configuration // what the running process may still use
}

// openLocalKubeconfig returns nil if there is no such kubeconfig, or if file is a draft or a backup, which says
// nothing about the listeners in use.
func openLocalKubeconfig(ctx context.Context, file string, cfg *config.Configuration) (*localKubeconfig, error) {
	path := filepath.Join(filepath.Dir(file), configdir.ClientKubeconfig)
	if !filestate.Exists(path) || configdir.FindSiblings(ctx, file, cfg).MayBeCopy() {
		return nil, nil
	}
	loaded, err := kubeconfigfile.Load(path)
	if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
		return nil, fmt.Errorf("cannot check the local users' kubeconfig: %w", err)
	}
	if err != nil { // the parser's message may quote a secret
		return nil, fmt.Errorf("cannot check the local users' kubeconfig: %s is malformed", path)
	}
	k := &localKubeconfig{Config: loaded, path: path, cfg: socketunit.Resolve(ctx, cfg)}
	k.former = k.cfg
	return k, nil
}

func (k *localKubeconfig) entryNames() []string { return slices.Sorted(maps.Keys(k.Clusters)) }

func (k *localKubeconfig) describe(name string, p *entryProblem) string {
	state := "cannot work"
	if p.kind == otherClustersPort {
		state = "can reach the wrong cluster"
	}
	return message.OneLine(fmt.Sprintf("the entry %.100q of %s %s: %s", name, k.path, state, p.cause))
}

// problemKind says which part of a cluster entry is out of date.
type problemKind int

const (
	clusterRemoved    problemKind = iota // the cluster in its URL
	serverMoved                          // the scheme, address or port of its URL
	untrusted                            // its CA or its tls-server-name
	socketMoved                          // the socket from which its users get tokens
	tokensRefused                        // its users' way to authenticate
	otherClustersPort                    // the port of its URL, although that works for clients that keep the path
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
		return problem(untrusted, "%s", describeDistrust(l, err))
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
	if k.hasOtherClustersPort(server, l) {
		return problem(otherClustersPort, "it has the port of the cluster %s, on which kubectl proxy then acts", l.Cluster)
	}
	return nil
}

func describeDistrust(l *config.Listener, why error) string {
	return fmt.Sprintf("it does not trust %s, the certificate of the listener %s (%v)", l.TLS.CertFile, l.Name, why)
}

// hasOtherClustersPort reports whether a generated loopback URL names its cluster only by its path, although that
// cluster has a listener of its own.
func (k *localKubeconfig) hasOtherClustersPort(server *url.URL, l *config.Listener) bool {
	cluster := clusterInPath(server)
	if l.Name != LocalListener || l.Cluster == "" || cluster == "" || !isLoopback(server.Hostname()) {
		return false
	}
	own := k.cfg.ListenerFor(l, cluster)
	return own != l && own.Cluster == cluster
}

// LocalListener is the name of the listener for which the local users' kubeconfig is generated.
const LocalListener = "kubectl"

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
		if socket := tokenSocket(k.AuthInfos[c.AuthInfo]); c.Cluster == name && socket != nil {
			sockets = append(sockets, socket)
		}
	}
	return sockets
}

// tokenSocket returns the --socket argument of a user who runs kuberelay credential, and otherwise nil.
func tokenSocket(user *api.AuthInfo) *string {
	if user == nil || user.Exec == nil {
		return nil
	}
	if args := user.Exec.Args; len(args) >= 3 && args[0] == "credential" && args[1] == "--socket" {
		return &args[2]
	}
	return nil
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
