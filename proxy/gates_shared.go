package proxy

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/run/cancelable"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// SharedOptions are what a shared listener has besides [Options].
type SharedOptions struct {
	// Access is the present generation. Required, and never of nil.
	Access *atomic.Pointer[Access]
	// Cluster is the name of the cluster at the root.
	Cluster string
	// Hosts are the host names that the listener accepts, in lower case and without
	// port. Its connections' own addresses are always accepted. nil accepts every
	// name on a Unix socket, and none elsewhere.
	Hosts []string
	// Peer returns what is known of a request's connection. Required.
	Peer func(*http.Request) *identify.Peer
	// Stale reports whether a request's client certificate was verified with an
	// authority that is no longer trusted; nil: the listener asks for no certificate.
	Stale func(*http.Request) bool
	// Mint issues a short-lived token to a client whose process has the uid; nil:
	// this listener issues none.
	Mint func(client string, uid uint32) (token string, expires time.Time)
	// Granting decides about requests for grants; nil: [GrantsPath] is the cluster's.
	Granting Granting
	// Approving takes approvers' decisions; nil: [ApprovalsPath] is the cluster's.
	Approving Approving
}

// clustersPrefix begins the paths of clusters that are not at the root.
const clustersPrefix = "/clusters/"

// visit is a request at the gates of a shared listener.
type visit struct {
	h       *Handler
	access  *Access
	w       http.ResponseWriter
	r       *http.Request
	start   time.Time
	auditID string
	peer    *identify.Peer

	identity *identify.Identity // nil: not known yet
	request  *policy.Request    // nil: not known yet
	cluster  string
	prefix   string // /clusters/NAME where the request's path began so
	err      error  // why the request is refused, if the answer does not say it
	about    []audit.Annotation
}

// passShared takes a request of a shared listener through its gates, in this
// order: form, host and origin, identity, rate, cluster, path, impersonation,
// number at a time, policy. A request that passes is forwarded as an exchange; one
// that does not is answered, counted and audited.
func (h *Handler) passShared(w http.ResponseWriter, r *http.Request) (x *exchange, release func()) {
	v := visit{
		h: h, access: h.o.Shared.Access.Load(), w: w, r: r,
		start: time.Now(), auditID: newAuditID(), peer: h.o.Shared.Peer(r),
	}
	escaped, ok := v.form()
	if !ok || !v.toOwnHost() || !v.fromProgram() {
		return nil, nil
	}
	switch {
	case escaped == CredentialPath:
		v.mint()
		return nil, nil
	case trimCluster(escaped) == GrantsPath && h.o.Shared.Granting != nil:
		v.grants(escaped)
		return nil, nil
	case trimCluster(escaped) == ApprovalsPath && h.o.Shared.Approving != nil:
		v.approvals()
		return nil, nil
	}
	client, ok := v.identify(v.accepted())
	if !ok {
		return nil, nil
	}
	v.prefix = clusterPrefix(escaped)
	v.cluster, escaped = clusterOf(h.o.Shared.Cluster, escaped)
	on := v.access.route(client, v.cluster, v.start)
	if on == nil {
		v.deny(deniedForbidden, answerForbidden("Cluster", "the client may not use this cluster, or the cluster does not exist"+client.hint(v.cluster, nil)))
		return nil, nil
	}
	return v.pass(client, on, escaped)
}

// pass takes a request of an identified client through the remaining gates.
func (v *visit) pass(client *Client, on *Cluster, escaped string) (x *exchange, release func()) {
	decoded, err := target.Unescape(escaped)
	if err != nil {
		v.deny(deniedBadPath, answerBadRequest(err.Error()))
		return nil, nil
	}
	request, err := policy.Parse(v.r.Method, escaped, v.r.URL.RawQuery, false)
	if err != nil {
		v.deny(deniedBadPath, answerBadRequest(err.Error()))
		return nil, nil
	}
	// What is authorised is also what is balanced, audited and counted.
	ask := newAsk(on, v.r, target.Of(request.Info), decoded, escaped, v.start)
	ask.auditID = v.auditID
	request.Upgrade = ask.protocol != ""
	v.request = &request
	grant, decision := v.access.choose(client, v.cluster, &request, v.start)
	own, err := grant.as(v.access, v.identity)
	if err != nil {
		v.err = fmt.Errorf("%s: %w", v.identity.Name(), err)
		v.deny(deniedUnauthenticated, answerUnauthenticated(err))
		return nil, nil
	}
	as, err := client.Allowed.Resolve(own, v.r.Header)
	if err != nil {
		v.deny(deniedImpersonation, answerForbidden("Impersonation", err.Error()))
		return nil, nil
	}
	kind := limitKind(ask.streamKind())
	if err := client.Limiter.Admit(kind); err != nil {
		v.denyLimit(client, answerLimit(err))
		return nil, nil
	}
	defer func() {
		if x == nil { // refused, or a panic
			client.Limiter.Done(kind)
		}
	}()
	if !decision.Allowed {
		v.deny(deniedForbidden, answerForbidden("Policy", decision.Reason()+client.hint(v.cluster, &request)))
		return nil, nil
	}
	caller := &Caller{
		Access: v.access, Listener: v.h.o.Listener, Identity: *v.identity, Client: client,
		Grant: grant.Grant, Granted: grant.granted, Cluster: v.cluster, Prefix: v.prefix, Request: request, Rule: decision.Rule, As: as, AskedAs: as != own,
	}
	if grant.Caller {
		caller.own = newCallersOwn(v.r)
	}
	ctx, end := cancelable.WithCause(v.r.Context())
	ask.r = v.r.WithContext(ctx)
	x = newExchange(v.h, on, shared{caller}, v.w, ask)
	x.flight.Caller, x.flight.End = caller, end
	return x, func() {
		end(nil)
		client.Limiter.Done(kind)
	}
}

// form refuses a request whose method, path or query is not proxied. It returns
// the path that goes upstream, still with the cluster's prefix.
func (v *visit) form() (escaped string, ok bool) {
	r := v.r
	if r.Method == http.MethodConnect || r.Method == http.MethodTrace || r.URL.Path == "*" || r.URL.Path == "" {
		v.deny(deniedMethod, answerForm(v.w.Header(), r))
		return "", false
	}
	escaped = target.RawPath(r.URL)
	if err := policy.Canonical(trimCluster(escaped)); err != nil {
		v.deny(deniedBadPath, answerBadRequest(err.Error()))
		return "", false
	}
	if tokenInQuery(r.URL.RawQuery) && !strings.Contains(escaped, "/proxy/") {
		v.deny(deniedBadPath, answerBadRequest("credentials do not belong in the query, which ends up in logs: send an Authorization header"))
		return "", false
	}
	return escaped, true
}

// accepted returns the kinds of evidence that the listener accepts in the present
// generation; none, if that does not have the listener any more.
func (v *visit) accepted() identify.Accepted { return v.access.Listeners[v.h.o.Listener] }

// identify finds the client and charges the request to its rate, or answers 401
// or 429. The rate comes before all other refusals, since each of them costs an
// answer and a line of the audit log.
func (v *visit) identify(accepted identify.Accepted) (*Client, bool) {
	identity, err := v.access.Directory.Identify(v.r.Context(), v.r, v.peer, accepted)
	if err != nil {
		if v.r.Context().Err() == nil { // else the client has left, and the directory has not failed
			v.err = errors.Unwrap(err)
		}
		v.deny(deniedUnauthenticated, answerUnauthenticated(err))
		return nil, false
	}
	v.identity = &identity
	client := v.access.client(&identity)
	if client == nil || v.access.revoked(&identity, v.start) {
		v.deny(deniedRevoked, answerUnauthenticated(errRevoked))
		return nil, false
	}
	if err := identity.Withdrawn(v.start); err != nil {
		v.deny(deniedRevoked, answerUnauthenticated(err))
		return nil, false
	}
	client.Seen.note(v.start)
	if client.OnRequest != nil {
		client.Seen.present(&identity, v.access.Directory)
	}
	if stream, ok := v.w.(interface{ Identified() }); ok {
		stream.Identified() // its HTTP/2 connection may have many requests from now on
	}
	if err := client.Limiter.Ask(); err != nil {
		v.denyLimit(client, answerLimit(err))
		return nil, false
	}
	return client, true
}

// denyLimit answers a request beyond the client's rate, or beyond what it may have open.
func (v *visit) denyLimit(client *Client, a answer) {
	h := v.h
	n := client.Surplus.add(func() audit.Event { return v.event(a) }, func(e *audit.Event) {
		_ = h.o.Shared.Access.Load().Audit.Write(e) // counted and logged there
	})
	if n > surplusKept {
		v.w.Header().Set("Connection", "close")
	}
	v.refuse(deniedLimit, a)
}

// deny answers a request that does not pass, and records that.
func (v *visit) deny(reason string, a answer) {
	v.audit(a)
	v.refuse(reason, a)
}

func (v *visit) refuse(reason string, a answer) {
	d := Denial{Reason: reason, Code: a.code, Cause: a.message, Err: v.err}
	if v.identity != nil {
		d.Client = v.identity.Name()
	}
	v.h.o.Recorder.Denied(v.r, d)
	body := v.r.ProtoMajor == 1 && v.r.Body != nil && v.r.Body != http.NoBody
	unauthenticated := v.identity == nil || a.code == http.StatusUnauthorized // as a revoked one is
	if body || unauthenticated || len(v.r.Header["Upgrade"]) > 0 {
		// Nothing more is read from an unauthenticated client, nor after a refused
		// request that may be followed by other bytes than requests.
		v.w.Header().Set("Connection", "close")
	}
	a.write(v.w, v.auditID)
}

// clusterOf splits an escaped path into the cluster's name and the path there.
func clusterOf(root, escaped string) (cluster, rest string) {
	name, rest, found := cutCluster(escaped)
	if !found {
		return root, escaped
	}
	return name, rest
}

// clusterPrefix returns /clusters/NAME if an escaped path begins with it, else "".
func clusterPrefix(escaped string) string {
	if name, _, found := cutCluster(escaped); found {
		return clustersPrefix + name
	}
	return ""
}

// trimCluster is the path at its cluster.
func trimCluster(escaped string) string {
	if _, rest, found := cutCluster(escaped); found {
		return rest
	}
	return escaped
}

// cutCluster takes /clusters/NAME off an escaped path. The name is not unescaped: no
// configured name needs an escape.
func cutCluster(escaped string) (name, rest string, found bool) {
	after, found := strings.CutPrefix(escaped, clustersPrefix)
	if !found {
		return "", "", false
	}
	name, rest, _ = strings.Cut(after, "/")
	return name, "/" + rest, true
}

func limitKind(stream string) limit.Kind {
	switch stream {
	case "":
		return limit.Short
	case "upgrade":
		return limit.Upgrade
	}
	return limit.Watch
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

// Reasons of denials, as in admin's metric.
const (
	deniedMethod          = "method"
	deniedHost            = "host"
	deniedCrossSite       = "cross_site"
	deniedBadPath         = "bad_path"
	deniedUnauthenticated = "unauthenticated"
	deniedRevoked         = "revoked"
	deniedForbidden       = "forbidden"
	deniedImpersonation   = "impersonation"
	deniedLimit           = "limit"
)
