package accesscontrol

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// SharedOptions are the options that only a shared listener has.
type SharedOptions struct {
	// Access points to the current generation. It is required, and never holds nil.
	Access *atomic.Pointer[Access]
	// Cluster is the name of the cluster at the root. If it is empty, the root serves no cluster.
	Cluster string
	// GraphicalClients admits requests with a browser's headers if a token authenticates them.
	GraphicalClients bool
	// Hosts are the host names that the listener accepts, in lower case and without a port. A
	// connection's own local address is always accepted. If Hosts is nil, a Unix socket accepts
	// every name, and other listeners accept none.
	Hosts []string
	// Peer returns what is known of a request's connection. Required.
	Peer func(*http.Request) *identify.Peer
	// Stale reports whether a request's client certificate was verified with a CA that is no longer
	// trusted. Stale is nil if the listener asks for no certificate.
	Stale func(*http.Request) bool
	// Mint issues a short-lived token to a client whose process has the uid. Mint is nil if this
	// listener issues no tokens.
	Mint func(client string, uid uint32) (token string, expires time.Time)
	// Granting decides on access requests. If it is nil, [GrantsPath] is forwarded to the cluster.
	Granting Granting
	// Approving applies approvers' decisions. If it is nil, [ApprovalsPath] is forwarded to the
	// cluster.
	Approving Approving
	// Enrolling serves "kuberelay login URL". If it is nil, [hosts.LoginPath] and [hosts.ClustersPath] are
	// like any other path.
	Enrolling Enrolling
	// List returns the hosts of this installation. If List is nil, the requests of package
	// hosts are forwarded to the cluster.
	List func() hosts.List
	// Report returns the response to a probe, without the list of hosts. cluster is "" if the
	// client has no grant for the cluster. Report is required if List is set.
	Report func(cluster string) hosts.Report
	// Reopened is called each time a client reopens a stream, before the client's limits are applied. It
	// may be nil, and must not block.
	Reopened func(hosts.Stream)
}

// incoming is a request of a shared listener during access control.
type incoming struct {
	listener *Listener
	access   *Access
	w        http.ResponseWriter
	r        *http.Request
	start    time.Time
	auditID  string
	peer     *identify.Peer

	purpose     string             // usually the requested cluster: see [identify.Directory.For]
	identity    *identify.Identity // nil until the client is authenticated
	client      *Client            // the identity's; nil until then, and if it is revoked
	request     *policy.Request    // nil until the request is parsed
	cluster     string
	prefix      string // /clusters/NAME, if the request's path began with that
	err         error  // why the request is refused, if the response does not say so
	charged     bool   // the client's rate limit has counted the request
	annotations []audit.Annotation
}

// admitShared runs the checks of a shared listener in this order: the request's form, host and
// origin, this host's removal, identity, rate, cluster, path, impersonation, number of concurrent
// requests, policy. A request that fails a check is refused, counted and audited.
func (l *Listener) admitShared(w http.ResponseWriter, r *http.Request) *Request {
	in := incoming{
		listener: l, access: l.Shared.Access.Load(), w: w, r: r,
		start: time.Now(), auditID: localreply.NewAuditID(), peer: l.Shared.Peer(r),
	}
	escaped, ok := in.checkForm()
	if !ok || !in.checkHost() || !in.checkNotBrowser(escaped) {
		return nil
	}
	in.purpose, _ = clusterOf(l.Shared.Cluster, escaped)
	switch {
	case l.onRemovedHost():
		in.respondAsRemoved(escaped)
		return nil
	case escaped == CredentialPath:
		in.mint()
		return nil
	case trimCluster(escaped) == GrantsPath && l.Shared.Granting != nil:
		in.grants(escaped)
		return nil
	case trimCluster(escaped) == ApprovalsPath && l.Shared.Approving != nil:
		in.approvals()
		return nil
	case l.Shared.Enrolling != nil && isEnrollRequest(r, escaped):
		in.enroll(escaped)
		return nil
	case l.Shared.List != nil && isHostsRequest(r, escaped):
		in.serveHosts(escaped)
		return nil
	}
	client, ok := in.identify(in.accepted())
	if !ok {
		return nil
	}
	in.prefix = clusterPrefix(escaped)
	in.cluster, escaped = clusterOf(l.Shared.Cluster, escaped)
	if in.denyUnnamedCluster() {
		return nil
	}
	on := in.access.route(client, in.cluster, in.start)
	if on == nil {
		in.deny(admin.DeniedForbidden, localreply.Cluster(client.requestHint(in.cluster, nil)))
		return nil
	}
	if in.denyLoop(on) {
		return nil
	}
	on.Health.Arrive(r.Context())
	return in.admitAuthenticated(client, on, escaped)
}

// admitAuthenticated runs the remaining checks on the request of an authenticated client.
func (in *incoming) admitAuthenticated(client *Client, on *forward.Cluster, escaped string) (admitted *Request) {
	decoded, err := target.Unescape(escaped)
	if err != nil {
		in.deny(admin.DeniedBadPath, localreply.BadRequest(err.Error()))
		return nil
	}
	request, err := policy.Parse(in.r.Method, escaped, in.r.URL.RawQuery, false)
	if err != nil {
		in.deny(admin.DeniedBadPath, localreply.BadRequest(err.Error()))
		return nil
	}
	// Balancing, audit and metrics use the same parsed request as authorization.
	out := forward.Request{
		Writer: in.w, HTTP: in.r, Start: in.start, AuditID: in.auditID, Cluster: on,
		Path: decoded, EscapedPath: escaped, Target: target.Of(request.Info), Asked: hosts.AttemptOf(in.r.Header),
	}
	out.Classify()
	request.Upgrade = out.Protocol != ""
	in.request = &request
	grant, decision := in.access.choose(client, in.cluster, &request, in.start)
	own, err := grant.as(in.access, in.identity)
	if err != nil {
		in.err = fmt.Errorf("%s: %w", in.identity.Name(), err)
		in.deny(admin.DeniedUnauthenticated, localreply.Unauthenticated(err))
		return nil
	}
	as, err := client.Allowed.Resolve(own, in.r.Header)
	if err != nil {
		in.deny(admin.DeniedImpersonation, refusedImpersonation(err, in.r.Header, &client.Allowed, grant.Policy.Flags()))
		return nil
	}
	kind := limitKind(&out)
	if reopened := in.listener.Shared.Reopened; reopened != nil && kind == limit.Watch && out.Asked.Stream.Attempt > 0 {
		reopened(out.Asked.Stream)
	}
	if err := client.Limiter.Admit(kind); err != nil {
		in.denyOverLimit(client, localreply.Limit(err))
		return nil
	}
	defer func() {
		if admitted == nil { // the request was refused, or there was a panic
			client.Limiter.Done(kind)
		}
	}()
	if !decision.Allowed {
		request.ClusterWide = decision.AdvisesNamespace() && clusterWide(in.r.Context(), on, &request)
		in.deny(admin.DeniedForbidden, localreply.Policy(decision, &request, client.requestHint(in.cluster, &request)))
		return nil
	}
	if grant.impersonationIgnored(as) {
		in.deny(admin.DeniedImpersonation, IgnoredImpersonation)
		return nil
	}
	caller := &Caller{
		Access: in.access, Listener: in.listener.Name, Identity: *in.identity, Client: client,
		Grant: grant.Grant, Granted: grant.granted, Cluster: in.cluster, Prefix: in.prefix,
		Request: request, Rule: decision.Rule, As: as, AskedAs: as != own, Stream: out.Asked.Stream,
	}
	return newShared(in.listener, &out, caller)
}

// checkForm refuses a request whose method, path or query is not proxied. It returns
// the path that goes upstream, still with the cluster's prefix.
func (in *incoming) checkForm() (escaped string, ok bool) {
	r := in.r
	if r.Method == http.MethodConnect || r.Method == http.MethodTrace || r.URL.Path == "*" || r.URL.Path == "" {
		in.deny(admin.DeniedMethod, localreply.Form(in.w.Header(), r))
		return "", false
	}
	escaped = target.RawPath(r.URL)
	if err := policy.Canonical(trimCluster(escaped)); err != nil {
		in.deny(admin.DeniedBadPath, localreply.BadRequest(err.Error()))
		return "", false
	}
	if tokenInQuery(r.URL.RawQuery) && !strings.Contains(escaped, "/proxy/") {
		in.deny(admin.DeniedBadPath,
			localreply.BadRequest("credentials do not belong in the query, which ends up in logs: send an Authorization header"))
		return "", false
	}
	return escaped, true
}

// deny responds to a refused request, and audits it.
func (in *incoming) deny(reason string, a localreply.Status) {
	a = in.client.namedIn(a)
	in.auditRefusal(reason, a)
	in.refuse(reason, a)
}

func (in *incoming) refuse(reason string, a localreply.Status) {
	d := Denial{Cluster: in.purpose, Reason: reason, Code: a.Code, Cause: a.Message, Err: in.err}
	if in.identity != nil {
		d.Client = in.identity.Name()
	}
	in.listener.Observer.Denied(in.r, d)
	body := in.r.ProtoMajor == 1 && in.r.Body != nil && in.r.Body != http.NoBody
	// A revoked client has an identity, but gets 401.
	unauthenticated := in.identity == nil || a.Code == http.StatusUnauthorized
	if body || unauthenticated || len(in.r.Header["Upgrade"]) > 0 {
		// Close the connection of an unauthenticated client. Also close it after a refused request
		// with a body or an upgrade, because the bytes that follow may not be a request.
		in.w.Header().Set("Connection", "close")
	}
	a.To(in.r).Write(in.w, in.auditID)
}

// tokenInQuery reports whether the query has a bearer token (RFC 6750, section
// 2.3), in any spelling.
func tokenInQuery(rawQuery string) bool {
	if !strings.Contains(rawQuery, "access") && !strings.Contains(rawQuery, "%") {
		return false
	}
	_, found := target.Query(rawQuery, "access_token")
	return found
}
