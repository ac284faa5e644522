package setupcmd

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	clientauthentication "k8s.io/client-go/pkg/apis/clientauthentication/v1"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// kubeconfigUser is the base of the user name in generated kubeconfigs, unless they are for a named client.
const kubeconfigUser = "kuberelay"

// noCredential names the empty user of contexts that need no credential. kubectl accepts a context
// without a user, but libraries such as kr8s do not.
const noCredential = kubeconfigUser + "-no-credential"

// kubeconfigOptions holds the command line's flags.
type kubeconfigOptions struct {
	listener, server, authority, socket, command string
	clusters, loginArgs                          []string
	certificate, key                             string
	issuer, client, prefix                       string
	// warnings are about the last kubeconfig that was made.
	warnings []string
	// thisHost is true if the user's tokens work only on this host. The contexts must then not use the
	// listener's sharedName.
	thisHost bool
	// issued is a client's new certificate, to embed; nil: none.
	issued *authority.Pair
	// cutoffs are about to be revoked, and must not cover that certificate.
	cutoffs cutoffs
	// token is a client's new token, to embed; "": none.
	token string
	// withoutFlags is true for the commands that have none of these flags, so that no advice may name one.
	withoutFlags bool
}

// kubeconfig returns the kubeconfig, and notes for the operator.
func (w *kubeconfigOptions) kubeconfig(ctx context.Context, c *config.Configuration) (*api.Config, []string, error) {
	l, err := listenerOf(c, w.listener)
	if err != nil {
		return nil, nil, err
	}
	if l.Mode.Passes() {
		change := "set server to https://ADDRESS and tls-server-name to kubernetes.default.svc"
		if l.Mode == config.Connect {
			change = "set proxy-url to http://ADDRESS"
		}
		return nil, nil, fmt.Errorf("listener %s has mode %s, so its clients keep their own kubeconfig: there, %s, where ADDRESS reaches %s",
			l.Name, l.Mode, change, l.Address)
	}
	user, notes, userErr := w.user(c, l)
	w.thisHost = user != nil && user.Exec != nil && user.Exec.Args[0] == "credential"
	base, err := w.url(l)
	if err != nil {
		return nil, nil, err
	}
	names, err := w.served(c, l)
	if err = cmp.Or(err, userErr); err != nil {
		return nil, nil, err
	}
	if l.AdvertiseURL+l.SharedName != "" && w.thisHost {
		notes = append(notes,
			"the kubeconfig's user runs kuberelay credential, which works only on this host, and whose tokens no other host accepts: "+
				"for another machine, or to fail over between hosts, give it a user with a token, or use --client-certificate or --issuer")
	}
	k := api.NewConfig()
	userName := w.prefix + noCredential
	if user != nil {
		userName = w.userName(user, base)
	}
	k.AuthInfos[userName] = cmp.Or(user, api.NewAuthInfo())
	var exposed []string
	for _, name := range names {
		at, server := w.listenerFor(c, l, base, name)
		server.Path = serverPath(at, name)
		if at.Cluster != name && at.Cluster != "" {
			exposed = append(exposed, name)
		}
		cluster, more, err := w.clusterAt(ctx, c, at, server)
		if err != nil {
			return nil, nil, err
		}
		notes = append(notes, slices.DeleteFunc(more, func(note string) bool { return slices.Contains(notes, note) })...)
		entry := api.NewContext()
		entry.Cluster = w.prefix + name
		entry.AuthInfo = userName
		k.Clusters[entry.Cluster] = cluster
		k.Contexts[entry.Cluster] = entry
	}
	k.CurrentContext = w.prefix + names[0]
	w.warnings = w.droppedPathWarnings(c, l, exposed)
	return k, notes, nil
}

// serverPath returns the path under which a listener serves a cluster.
func serverPath(l *config.Listener, cluster string) string {
	if l.Mode == config.Shared { // even for the listener's default cluster, which may change
		return "/clusters/" + cluster
	}
	if strings.HasPrefix(l.APIPrefix, "/api") { // the listener does not strip such a prefix
		return ""
	}
	return strings.TrimSuffix(l.APIPrefix, "/")
}

// droppedPathWarnings returns the warnings about contexts that reach l's own cluster if a program drops
// the path of their server's URL.
func (w *kubeconfigOptions) droppedPathWarnings(
	c *config.Configuration, l *config.Listener, exposed []string,
) (warnings []string) {
	var alone []string
	for _, name := range exposed {
		if own := c.ListenerFor(l, name); own != l {
			warnings = append(warnings,
				fmt.Sprintf("it is unknown where clients reach listener %s, so context %s has a path, which kubectl proxy drops, and then acts on cluster %s: "+
					"print that context with --listener=%[1]s --server=HOST:PORT --cluster=%[4]s", own.Name, w.prefix+name, l.Cluster, name))
		} else {
			alone = append(alone, name)
		}
	}
	if len(alone) > 0 {
		warnings = append(warnings, config.DroppedPathWarning(l, alone))
	}
	return warnings
}

func listenerOf(c *config.Configuration, name string) (*config.Listener, error) {
	var names []string
	for i := range c.Listeners {
		if c.Listeners[i].Name == name {
			return &c.Listeners[i], nil
		}
		names = append(names, c.Listeners[i].Name)
	}
	return nil, fmt.Errorf("--listener: there is no %q: the configuration has %s", name, strings.Join(names, ", "))
}

// url returns the URL at which clients reach a listener.
func (w *kubeconfigOptions) url(l *config.Listener) (*url.URL, error) {
	u := &url.URL{Scheme: "http", Host: w.server}
	if l.TLS != nil {
		u.Scheme = "https"
	}
	if w.server != "" {
		if _, _, err := splitHostPort(w.server); err != nil {
			return nil, fmt.Errorf("--server: %w", err)
		}
		return u, nil
	}
	if shared := hosts.SharedURL(l.SharedName, portOf(l)); shared != nil && !w.thisHost {
		return shared, nil
	}
	if l.AdvertiseURL != "" {
		return hosts.ParseURL(l.AdvertiseURL)
	}
	if strings.HasPrefix(l.Address, "unix:") {
		return nil, fmt.Errorf("listener %s is a Unix socket, which kubectl cannot dial: name one with a TCP address, for instance one on 127.0.0.1 that authenticates by uid, or one with TLS that authenticates by bearer, whose tokens kuberelay credential gets through this socket", l.Name)
	}
	host, port, err := splitHostPort(l.Address)
	if err != nil {
		setting := "--server=HOST:PORT"
		if w.withoutFlags {
			setting = "its advertiseURL"
		}
		return nil, fmt.Errorf("the address of listener %s, %s, does not say where clients reach it: set %s", l.Name, l.Address, setting)
	}
	if net.ParseIP(host) == nil && len(l.Hosts) > 0 && !slices.Contains(l.Hosts, host) {
		host = l.Hosts[0] // the listener responds with 421 to other names
	}
	u.Host = net.JoinHostPort(host, port)
	return u, nil
}

// splitHostPort splits an address that clients can dial.
func splitHostPort(address string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(address)
	ip := net.ParseIP(host)
	dialable := host != "" && !ip.IsUnspecified() && port != "" && port != "0"
	if err != nil || !dialable || strings.HasPrefix(address, "systemd:") {
		return "", "", fmt.Errorf("%q: want HOST:PORT that clients can dial", address)
	}
	if u, err := url.Parse("https://" + address); err != nil || u.Host != address {
		return "", "", fmt.Errorf("%q: want HOST:PORT and nothing else", address)
	}
	return host, port, nil
}

// user returns the credential with which the client authenticates to the listener, or nil if none is needed.
func (w *kubeconfigOptions) user(c *config.Configuration, l *config.Listener) (*api.AuthInfo, []string, error) {
	accepts := func(m identify.Method) bool { return slices.Contains(l.Identify, m) }
	user := api.NewAuthInfo()
	switch {
	case w.issued != nil:
		user.ClientCertificateData = w.issued.Certificate
		user.ClientKeyData = w.issued.Key
		return user, nil, nil
	case w.token != "":
		user.Token = w.token
		return user, nil, nil
	case w.certificate != "":
		if l.TLS == nil || !accepts(identify.Certificate) {
			return nil, nil, fmt.Errorf("--client-certificate: listener %s does not authenticate by certificate", l.Name)
		}
		user.ClientCertificate = w.certificate
		user.ClientKey = w.key
		return user, nil, nil
	case w.socket != "":
		if l.TLS == nil || !accepts(identify.Bearer) {
			return nil, nil, fmt.Errorf("--socket: listener %s does not authenticate by bearer over TLS, so kubectl would not send it a token", l.Name)
		}
		user.Exec = w.plugin(w.socket)
		return user, nil, nil
	case w.issuer != "" || len(w.loginArgs) > 0:
		if l.TLS == nil || !accepts(identify.OIDC) {
			flag := "--issuer"
			if w.issuer == "" {
				flag = "--login-arg"
			}
			return nil, nil, fmt.Errorf("%s: listener %s does not authenticate by oidc over TLS", flag, l.Name)
		}
		return w.oidcUser(c, l)
	case l.TLS == nil:
		byLoopbackUID := accepts(identify.UID) && isLoopback(l.Address)
		if l.Mode == config.Single || byLoopbackUID {
			return nil, nil, nil // over TLS, kubectl would prompt for a user name and password
		}
		return nil, nil, fmt.Errorf("listener %s has no TLS, so kubectl sends it neither token nor certificate: use a listener with TLS, or one on 127.0.0.1 that authenticates by uid", l.Name)
	case accepts(identify.Bearer) && uidSocket(c) != "":
		user.Exec = w.plugin(uidSocket(c))
		return user, nil, nil
	case accepts(identify.OIDC):
		return w.oidcUser(c, l)
	case accepts(identify.Bearer) && slices.ContainsFunc(c.Listeners, func(l config.Listener) bool {
		return socketunit.IsNamed(l) && slices.Contains(l.Identify, identify.UID)
	}):
		return user, []string{"the kubeconfig has no credential, because neither a running kuberelay nor systemd says where the systemd: listeners are: " +
			"name the Unix socket that issues tokens, as in --socket=/run/kuberelay/api.sock"}, nil
	case accepts(identify.Bearer):
		return user, []string{"no listener of the configuration is a Unix socket that authenticates by uid, so kubectl cannot get tokens by itself. " +
			"Put the client's own token into the kubeconfig: kubectl config set-credentials " + w.prefix + kubeconfigUser + " --token=…; " +
			"to use it beside another installation's kubeconfig, print it with --context-prefix"}, nil
	case accepts(identify.Certificate):
		return nil, nil, fmt.Errorf("listener %s authenticates by certificate: name the client's with --client-certificate and --client-key", l.Name)
	}
	return nil, nil, fmt.Errorf("listener %s authenticates by uid alone, over TLS, where kubectl asks for a user name and a password: let it authenticate by bearer, too, for the tokens of kuberelay credential, or name one on 127.0.0.1 that authenticates by uid and has no TLS", l.Name)
}

// plugin returns an exec section that runs kuberelay credential.
func (w *kubeconfigOptions) plugin(socket string) *api.ExecConfig {
	return &api.ExecConfig{
		APIVersion:      clientauthentication.SchemeGroupVersion.String(),
		Command:         w.command,
		Args:            []string{"credential", "--socket", socket},
		InteractiveMode: api.NeverExecInteractiveMode,
		InstallHint:     "kuberelay is needed on this machine, in the PATH or where the kubeconfig says, to get tokens for the cluster.",
	}
}

// uidSocket returns the path of a shared listener's Unix socket that authenticates by uid, or "" if
// there is none.
func uidSocket(c *config.Configuration) string {
	for _, l := range c.Listeners {
		if l.Mode != config.Shared || !slices.Contains(l.Identify, identify.UID) {
			continue
		}
		if path, ok := strings.CutPrefix(l.Address, "unix:"); ok {
			return strings.TrimPrefix(path, "//")
		}
	}
	return ""
}

func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	return host == "localhost" || listen.Loopback(&net.TCPAddr{IP: net.ParseIP(host)})
}
