package proxy

import (
	"net/http"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// passSingle takes a request through kubectl proxy's gates.
func (h *Handler) passSingle(w http.ResponseWriter, r *http.Request) (x *exchange, release func()) {
	start := time.Now()
	if r.URL.Path == "*" || r.URL.Path == "" && r.Method == http.MethodConnect {
		h.deny(w, r, deniedMethod, answerForm(w.Header(), r)) // OPTIONS * does not come here: the listener answers it
		return nil, nil
	}
	static := h.staticPrefix()
	escaped := target.RawPath(r.URL)
	if to := target.Canonical(escaped, h.o.APIPrefix, static); to != escaped {
		if r.URL.RawQuery != "" || r.URL.ForceQuery {
			to += "?" + r.URL.RawQuery
		}
		http.Redirect(w, r, to, http.StatusTemporaryRedirect)
		return nil, nil
	}
	if h.servesStatic(static, r.URL.Path) {
		if h.o.Filter != nil && !h.o.Filter.AllowedHost(r.Host) {
			h.forbid(w, r, filter.Host)
			return nil, nil
		}
		if !h.denyCrossSite(w, r) {
			h.o.Static.ServeHTTP(w, r)
		}
		return nil, nil
	}
	decoded, escaped, inside := target.StripPrefix(h.o.APIPrefix, r.URL.Path, escaped)
	if !inside {
		filter.NotFound(w)
		return nil, nil
	}
	if rule := h.broken(r.Method, decoded, r.Host); rule != "" {
		h.forbid(w, r, rule)
		return nil, nil
	}
	if h.denyCrossSite(w, r) {
		return nil, nil
	}
	if r.Method == http.MethodConnect || r.Method == http.MethodTrace {
		h.deny(w, r, deniedMethod, answerForm(w.Header(), r))
		return nil, nil
	}
	api, gateway := h.apiPath(decoded)
	mayLeave := upgradeProtocol(r) != "" && target.Resolve(decoded) != decoded // the API's paths, by encoded dots
	if (gateway || mayLeave) && h.rejectsBehindGateway(r, decoded, api) {
		h.forbid(w, r, filter.Path)
		return nil, nil
	}
	ask := newAsk(h.o.Cluster, r, target.Parse(r.Method, api, r.URL.RawQuery), decoded, escaped, start)
	if gateway && !ask.target.IsResource && upgradeProtocol(r) != "" {
		ask.upgradeTo(upgradeProtocol(r))
	}
	ask.auditID = auditID(r)
	return newExchange(h, h.o.Cluster, single{}, w, ask), func() {}
}

// forbid is the request filter's answer.
func (h *Handler) forbid(w http.ResponseWriter, r *http.Request, rule filter.Rule) {
	h.o.Recorder.Denied(r, Denial{Reason: string(rule), Code: http.StatusForbidden})
	filter.Forbidden(w)
}

// denyCrossSite refuses, if there is a filter, requests that a page of another site
// makes a browser send.
func (h *Handler) denyCrossSite(w http.ResponseWriter, r *http.Request) bool {
	if h.o.Filter == nil || !filter.CrossSite(r.Header, r.Host) {
		return false
	}
	h.deny(w, r, deniedCrossSite, answerForbidden("CrossSite",
		"the request comes from a page of another site (its Origin or Sec-Fetch-Site header says so); use --disable-filter to allow that"))
	return true
}

// broken asks the filter about the path as it is and as a hop that resolves
// its decoded slashes and dots would see it, so that no spelling gets by.
func (h *Handler) broken(method, decoded, host string) filter.Rule {
	if h.o.Filter == nil {
		return ""
	}
	if rule := h.o.Filter.Broken(method, decoded, host); rule != "" {
		return rule
	}
	if resolved := target.Resolve(decoded); resolved != decoded {
		return h.o.Filter.Broken(method, resolved, host)
	}
	return ""
}

// servesStatic reports whether a path is a static file's: of two prefixes that
// match, the longer one counts.
func (h *Handler) servesStatic(static, path string) bool {
	return static != "" && strings.HasPrefix(path, static) &&
		(len(h.o.APIPrefix) < len(static) || !strings.HasPrefix(path, h.o.APIPrefix))
}

func (h *Handler) staticPrefix() string {
	if h.o.Static == nil {
		return ""
	}
	return h.o.StaticPrefix
}
