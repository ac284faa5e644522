package accesscontrol

import (
	"net/http"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// admitSingle runs kubectl proxy's checks on a request.
func (l *Listener) admitSingle(w http.ResponseWriter, r *http.Request) *Request {
	start := time.Now()
	if l.onRemovedHost() {
		l.respondAsRemoved(w, r)
		return nil
	}
	if isLoop(r, l.Cluster) {
		l.deny(w, r, admin.DeniedLoop, localreply.Loop())
		return nil
	}
	connectsToHost := r.URL.Path == "" && r.Method == http.MethodConnect
	if r.URL.Path == "*" || connectsToHost {
		// OPTIONS * does not get here, because the HTTP server handles it.
		l.deny(w, r, admin.DeniedMethod, localreply.Form(w.Header(), r))
		return nil
	}
	static := l.staticPrefix()
	escaped := target.RawPath(r.URL)
	if to := target.Canonical(escaped, l.APIPrefix, static); to != escaped {
		if r.URL.RawQuery != "" || r.URL.ForceQuery {
			to += "?" + r.URL.RawQuery
		}
		http.Redirect(w, r, to, http.StatusTemporaryRedirect)
		return nil
	}
	if l.servesStatic(static, r.URL.Path) {
		if l.Filter != nil && !l.Filter.AllowedHost(r.Host) {
			l.forbid(w, r, filter.Host)
			return nil
		}
		if !l.denyCrossSite(w, r) {
			l.Static.ServeHTTP(w, r)
		}
		return nil
	}
	decoded, escaped, inside := target.StripPrefix(l.APIPrefix, r.URL.Path, escaped)
	if !inside {
		refuseAsKubectlProxy(w, r, localreply.OutsidePrefix(r), filter.NotFound)
		return nil
	}
	if rule := l.brokenRule(r.Method, decoded, r.Host); rule != "" {
		l.forbid(w, r, rule)
		return nil
	}
	if l.denyCrossSite(w, r) {
		return nil
	}
	if r.Method == http.MethodConnect || r.Method == http.MethodTrace {
		l.deny(w, r, admin.DeniedMethod, localreply.Form(w.Header(), r))
		return nil
	}
	l.Cluster.Health.Arrive(r.Context())
	api, gateway := l.apiPath(decoded)
	if l.rejectsBehindGateway(decoded, api, gateway, forward.UpgradeProtocol(r) != "") {
		l.forbid(w, r, filter.Path)
		return nil
	}
	admitted := forward.Request{
		Writer: w, HTTP: r, Start: start, AuditID: localreply.AuditID(r), Cluster: l.Cluster,
		Path: decoded, EscapedPath: escaped, Target: target.Parse(r.Method, api, r.URL.RawQuery),
	}
	admitted.Classify()
	if gateway && !admitted.Target.IsResource && forward.UpgradeProtocol(r) != "" {
		admitted.UpgradeTo(forward.UpgradeProtocol(r))
	}
	return newSingle(l, &admitted)
}

// forbid sends the request filter's 403, and records the denial.
func (l *Listener) forbid(w http.ResponseWriter, r *http.Request, rule filter.Rule) {
	l.Observer.Denied(r, Denial{Cluster: l.clusterName(), Reason: string(rule), Code: http.StatusForbidden})
	if rule == filter.Host {
		l.logRefusal(r, "refused a request for a host name that --accept-hosts (filter.acceptHosts) does not match",
			"host", r.Host)
	}
	refuseAsKubectlProxy(w, r, localreply.Filter(r, rule), filter.Forbidden)
}

// refuseAsKubectlProxy sends kubectl proxy's plain response, which programs may rely on. A person at a
// terminal or in a browser gets the reason instead.
func refuseAsKubectlProxy(w http.ResponseWriter, r *http.Request, reason localreply.Status, plain func(http.ResponseWriter)) {
	if localreply.ToTerminal(r) || isPageLoad(r) {
		reason.To(r).Write(w, localreply.AuditID(r))
		return
	}
	plain(w)
}

// isPageLoad reports whether a browser will display the response. It cannot use Sec-Fetch-Mode, which
// browsers send over plain HTTP only to localhost.
func isPageLoad(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "Mozilla/") && strings.HasPrefix(r.Header.Get("Accept"), "text/html")
}

// logRefusal logs a refusal with the header value that caused it. Any web page can send such requests,
// so lines are throttled by their text alone, and the value is shortened.
func (l *Listener) logRefusal(r *http.Request, text, key, value string) {
	const maxValue = 200
	if skipped, due := l.refusals.Due(text, time.Now()); due {
		l.Log.Warn(text, zap.String("listener", l.Name), zap.String(key, message.Cut(message.OneLine(value), maxValue)),
			zap.String("peer", r.RemoteAddr), zap.Int("skipped", skipped))
	}
}

// denyCrossSite refuses a cross-site request from a browser if the listener has a filter, and reports
// whether it did.
func (l *Listener) denyCrossSite(w http.ResponseWriter, r *http.Request) bool {
	if l.Filter == nil || !filter.CrossSite(r.Header, r.Host) {
		return false
	}
	l.logRefusal(r, "refused a cross-site request from a browser", "origin", r.Header.Get("Origin"))
	l.deny(w, r, admin.DeniedCrossSite, localreply.CrossSite(r))
	return true
}

// brokenRule returns the rule of the filter that a request breaks, if any. It checks the path
// twice: as it is, and as a later hop would see it after resolving the decoded slashes and dots. So
// no spelling of a path bypasses the filter.
func (l *Listener) brokenRule(method, decoded, host string) filter.Rule {
	if l.Filter == nil {
		return ""
	}
	if rule := l.Filter.Broken(method, decoded, host); rule != "" {
		return rule
	}
	if resolved := target.Resolve(decoded); resolved != decoded {
		return l.Filter.Broken(method, resolved, host)
	}
	return ""
}

// servesStatic reports whether a path belongs to the static files. If both the static prefix and
// the API prefix match, the longer prefix wins.
func (l *Listener) servesStatic(static, path string) bool {
	return static != "" && strings.HasPrefix(path, static) &&
		(len(l.APIPrefix) < len(static) || !strings.HasPrefix(path, l.APIPrefix))
}

func (l *Listener) staticPrefix() string {
	if l.Static == nil {
		return ""
	}
	return l.StaticPrefix
}

// deny responds to a refused request, and records the denial.
func (l *Listener) deny(w http.ResponseWriter, r *http.Request, reason string, a localreply.Status) {
	l.Observer.Denied(r, Denial{Cluster: l.clusterName(), Reason: reason, Code: a.Code, Cause: a.Message})
	a.To(r).Write(w, localreply.AuditID(r))
}

// clusterName is empty for a listener without a cluster.
func (l *Listener) clusterName() string {
	if l.Cluster == nil {
		return ""
	}
	return l.Cluster.Name
}
