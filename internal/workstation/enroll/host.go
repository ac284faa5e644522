package enroll

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const (
	callTimeout      = 15 * time.Second
	maxResponseBytes = 1 << 20
)

// Host is a listener of a kuberelay.
type Host struct {
	// URL is https://HOST[:PORT].
	URL *url.URL
	// Authority has the host's CA certificates in PEM; nil selects the system's CAs.
	Authority []byte
}

// response is an HTTP response whose body has been read.
type response struct {
	code int
	body []byte
}

// send sends a GET, with a token unless that is empty. It follows no redirect.
func send(ctx context.Context, target, token string, settings *tls.Config) (response, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, callTimeout, fmt.Errorf("no response within %v", callTimeout))
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return response{}, err
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: settings, DisableKeepAlives: true}
	resp, err := transport.RoundTrip(r)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	return response{resp.StatusCode, body}, err
}

// reason returns the status code and, if the body is a Kubernetes Status, its message.
func (a response) reason() string {
	var status struct{ Message string }
	_ = json.Unmarshal(a.body, &status) // without a message, the code has to do
	return strings.TrimSuffix(fmt.Sprintf("%d: %s", a.code, sanitize(status.Message)), ": ")
}

// sanitize makes a host's text fit for a terminal.
func sanitize(text string) string { return message.Cut(message.OneLine(text), 400) }

// These patterns validate values from a host, which are shown on a terminal and written to a kubeconfig.
var (
	visible     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[!-~]{1,500}$`) })
	scope       = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[-\w.:/]{1,200}$`) })
	clusterName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z0-9][-\w.@]{0,252}$`) })
)

// Logins asks the host, without a credential, where its users log in. On success, it returns at least one login.
func (h *Host) Logins(ctx context.Context) ([]hosts.Login, error) {
	a, err := send(ctx, h.URL.String()+hosts.LoginPath, "", h.tlsConfig())
	if err != nil {
		return nil, h.unreachable(err)
	}
	if a.code == http.StatusServiceUnavailable {
		return nil, fmt.Errorf("%s is unavailable (%s)", h.URL, a.reason())
	}
	var offered hosts.Logins
	malformed := func(l hosts.Login) bool {
		return !strings.HasPrefix(l.Issuer, "https://") || !visible().MatchString(l.Issuer) || !visible().MatchString(l.ClientID) ||
			slices.ContainsFunc(l.Scopes, func(s string) bool { return !scope().MatchString(s) })
	}
	decoded := a.code == http.StatusOK && json.Unmarshal(a.body, &offered) == nil
	if !decoded || len(offered.Logins) == 0 || slices.ContainsFunc(offered.Logins, malformed) {
		return nil, fmt.Errorf("%s offers no login (it returns %s). It is not a kuberelay, runs an earlier release, or has no issuer at this port: "+
			"check the URL, or ask kuberelay's operator for a kubeconfig", h.URL, a.reason())
	}
	return offered.Logins, nil
}

// clusters asks the host which clusters the token's owner may use.
func (h *Host) clusters(ctx context.Context, token secret.String) ([]hosts.Cluster, error) {
	a, err := send(ctx, h.URL.String()+hosts.ClustersPath, token.Reveal(), h.tlsConfig())
	if err != nil {
		return nil, h.unreachable(err)
	}
	if a.code != http.StatusOK {
		return nil, fmt.Errorf("%s refuses you (%s)", h.URL, strings.ReplaceAll(secret.Scrub(a.reason()), token.Reveal(), "…"))
	}
	var list hosts.Clusters
	malformed := func(c hosts.Cluster) bool {
		return !clusterName().MatchString(c.Name) || c.Port < 0 || c.Port > math.MaxUint16
	}
	if json.Unmarshal(a.body, &list) != nil || slices.ContainsFunc(list.Clusters, malformed) {
		return nil, fmt.Errorf("the response from %s is not a list of clusters: tell kuberelay's operator", h.URL)
	}
	return list.Clusters, nil
}

// Target is how kubectl reaches one cluster.
type Target struct {
	Cluster string
	// Server is "" if the cluster's port cannot be reached now. An existing context then keeps its server.
	Server string
	Hosts  []string
}

// Targets returns the clusters that the token's owner may use, and warnings about them. It fails if the
// host lists none.
func (h *Host) Targets(ctx context.Context, token secret.String) (targets []Target, warnings []string, err error) {
	clusters, err := h.clusters(ctx, token)
	if err != nil {
		return nil, nil, err
	}
	if len(clusters) == 0 {
		return nil, nil, fmt.Errorf("you have no grant for any cluster at %s", h.URL)
	}
	for _, c := range clusters {
		warn := func(format string, values ...any) {
			warnings = append(warnings, "cluster "+c.Name+" "+fmt.Sprintf(format, values...))
		}
		server, err := h.serverOf(ctx, token, c, warn)
		switch {
		case errors.Is(err, errOtherCluster):
			warn("gets no context, because %v: tell kuberelay's operator", err)
			continue
		case err != nil && !c.AlsoHere:
			warn("gets no new context: %v. If only one port leads to kuberelay, ask its operator for a listener without a cluster there", err)
			targets = append(targets, Target{Cluster: c.Name})
			continue
		case err != nil:
			warn("is reached through %s, where kubectl proxy, and kubectl --raw up to 1.33, do not work. Its own port fails: %v",
				h.URL, err)
			server = h.URL
		case c.Unsafe:
			warn("has no port of its own, so kubectl proxy, and kubectl --raw up to 1.33, reach another cluster with its context: ask kuberelay's operator for a listener with cluster: %s", c.Name)
		}
		// Add the path even at the cluster's own port, because the port may later be given to another cluster.
		targets = append(targets, Target{c.Name, server.String() + "/clusters/" + c.Name, c.Hosts})
	}
	return targets, warnings, nil
}

// serverOf returns the URL of a cluster's listener. It uses the hosts' shared name if that is reachable,
// and otherwise the host name that the person has given.
func (h *Host) serverOf(
	ctx context.Context, token secret.String, c hosts.Cluster, warn func(string, ...any),
) (*url.URL, error) {
	if shared, err := hosts.ParseURL(c.SharedURL); err == nil && shared.Hostname() != h.URL.Hostname() {
		if err = h.checkServes(ctx, token, shared, c); err == nil {
			return shared, nil
		}
		warn("is reached through %s alone, since the name of all hosts fails: %v", h.URL.Hostname(), err)
	}
	if c.Port == 0 {
		return h.URL, nil
	}
	own := &url.URL{Scheme: h.URL.Scheme, Host: net.JoinHostPort(h.URL.Hostname(), strconv.Itoa(c.Port))}
	return own, h.checkServes(ctx, token, own, c)
}

var errOtherCluster = errors.New("leads to another cluster")

// checkServes returns an error unless the host's CA verifies u, and u serves the cluster as c describes.
// Behind a tunnel or a router, the port may be closed, or lead elsewhere.
func (h *Host) checkServes(ctx context.Context, token secret.String, u *url.URL, c hosts.Cluster) error {
	there, err := (&Host{u, h.Authority}).clusters(ctx, token)
	if err == nil && !slices.ContainsFunc(there, func(own hosts.Cluster) bool {
		return own.Name == c.Name && own.Port == 0 && own.Prefixed == c.Prefixed && own.Unsafe == c.Unsafe
	}) {
		return fmt.Errorf("%s %w", u, errOtherCluster)
	}
	return err
}
