package admin

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// guard refuses requests that a browser makes on behalf of other sites, since any web page can reach a
// loopback port. It rejects requests that the browser marks as cross-site, and prevents DNS rebinding
// by checking the Host header. The Host must be an IP address, localhost, or listed in names or
// [Options.Names].
func guard(names []string, o Options, next http.Handler) http.Handler {
	known := func(host string) bool {
		if hostAllowed(host, names) {
			return true
		}
		return o.Names != nil && hostAllowed(host, namesOf("", "", o.Names()))
	}
	strict := guardAt(known, o.hostAdvice(), next)
	if !o.MetricsOnly {
		return strict
	}
	// A load balancer's health check may have any Host, such as the balancer's own name.
	anyHost := guardAt(func(string) bool { return true }, "", withoutDetails(next))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if (r.URL.Path == "/healthz" || r.URL.Path == "/readyz") && !known(r.Host) {
			anyHost.ServeHTTP(w, r)
		} else {
			strict.ServeHTTP(w, r)
		}
	})
}

// withoutDetails keeps a response's status code, and replaces its body, which may name clusters,
// servers and files.
func withoutDetails(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		detailed := &response{header: w.Header()}
		next.ServeHTTP(detailed, r)
		text(w, detailed.code, strings.ToLower(http.StatusText(detailed.code))+"\n")
	})
}

// guardSocket is guard for a Unix socket. Web pages cannot reach the socket, so any Host is accepted,
// as in http://x/.
func guardSocket(next http.Handler) http.Handler {
	return guardAt(func(string) bool { return true }, "", next)
}

func guardAt(allowed func(host string) bool, advice string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("X-Frame-Options", "DENY")
		h.Set("Content-Security-Policy", "default-src 'none'")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		switch {
		case !allowed(r.Host):
			refuse(w, http.StatusMisdirectedRequest, "MisdirectedRequest", "Host",
				"the admin server responds only to IP addresses, localhost and its own names"+advice)
		case crossSite(r) && !isLinkNavigation(r):
			refuse(w, http.StatusForbidden, metav1.StatusReasonForbidden, "CrossSite",
				"requests from other sites are refused")
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// readOnly refuses all methods except GET and HEAD.
func readOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			refuse(w, http.StatusMethodNotAllowed, metav1.StatusReasonMethodNotAllowed, "Method",
				"only GET and HEAD are served here")
			return
		}
		next.ServeHTTP(w, r)
	})
}

// hostAllowed reports whether a Host cannot be an attacker's DNS name. HTTP/1.0
// probes send no Host; browsers always do.
func hostAllowed(hostport string, names []string) bool {
	if hostport == "" {
		return true
	}
	host, port, err := net.SplitHostPort(hostport)
	if err != nil {
		host = strings.TrimSuffix(strings.TrimPrefix(hostport, "["), "]")
		port = ""
	}
	if strings.Trim(port, "0123456789") != "" {
		return false
	}
	if addr, err := netip.ParseAddr(host); err == nil {
		return addr.Zone() == "" // a zone may hold any character, and clients do not send it
	}
	host = cleanHost(host)
	return host == "localhost" || slices.Contains(names, host)
}

// cleanHost returns a host name in lower case, without a final dot.
func cleanHost(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

// namesOf returns the host names of an admin server: the host of its address,
// hosts, and the machine's own names, because scrapes address a machine by its
// name. An attacker cannot add to them: they are set by this host's
// administrators.
func namesOf(address, hostname string, hosts []string) []string {
	host, _, _ := net.SplitHostPort(address) // validated before
	short, _, _ := strings.Cut(hostname, ".")
	var names []string
	for _, name := range slices.Concat([]string{host, hostname, short}, hosts) {
		if name = cleanHost(name); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// crossSite reports whether a browser marks a request as coming from another
// site (by Fetch Metadata, or by Origin if it does not send that). Like
// [http.CrossOriginProtection], it accepts both schemes, because a proxy may add TLS.
func crossSite(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin":
		return false
	case "", "none":
	default:
		return true
	}
	origin := r.Header.Get("Origin")
	own := strings.EqualFold(origin, "http://"+r.Host) || strings.EqualFold(origin, "https://"+r.Host)
	return origin != "" && !own
}

// isLinkNavigation reports whether a request comes from a link to the status page, in a
// dashboard or a chat. The site with the link cannot read the page.
func isLinkNavigation(r *http.Request) bool {
	return r.Method == http.MethodGet && r.URL.Path == "/" && r.Header.Get("Origin") == "" &&
		r.Header.Get("Sec-Fetch-Mode") == "navigate" && r.Header.Get("Sec-Fetch-Dest") == "document"
}

// refuse responds with a Kubernetes Status that has a cause for each of messages, or one for message if
// there are none.
func refuse(w http.ResponseWriter, code int, reason metav1.StatusReason, cause, message string, messages ...string) {
	if len(messages) == 0 {
		messages = []string{message}
	}
	causes := make([]metav1.StatusCause, 0, len(messages))
	for _, m := range messages {
		causes = append(causes, metav1.StatusCause{Type: metav1.CauseType(cause), Message: m})
	}
	body, err := json.Marshal(metav1.Status{
		Kind:       "Status",
		APIVersion: "v1",
		Status:     metav1.StatusFailure,
		Message:    message,
		Reason:     reason,
		Details:    &metav1.StatusDetails{Causes: causes},
		Code:       int32(code),
	})
	if err != nil { // impossible: a struct of strings and numbers
		http.Error(w, fmt.Sprintf("encode status: %v", err), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_, _ = w.Write(append(body, '\n')) // the client may have disconnected
}
