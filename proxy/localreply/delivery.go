package localreply

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// This file adapts error responses to what each client displays. test/refusals checks it with the real
// programs.

// Any prefix may come before these paths, such as /clusters/NAME.
var (
	discoveryPath = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`/(version|apis?|api/v1|apis/[^/]+/[^/]+|openapi/v.*)/?$`)
	})
	resourcePath = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`/(api/v1|apis/[^/]+/[^/]+)/[^/]`)
	})
)

// maxMatchedPath limits the work that a refused request can cause.
const maxMatchedPath = 512

// isDiscovery reports whether path is a discovery, version or OpenAPI endpoint. It is false for an object
// that happens to have a name such as "api".
func isDiscovery(path string) bool {
	return len(path) <= maxMatchedPath && discoveryPath().MatchString(path) && !resourcePath().MatchString(path)
}

// To returns the response in a form that the client of r shows. Where the client would drop the
// message, it is repeated as a warning. Elsewhere it is not, because kubectl would print it twice.
//
// During discovery, kubectl's own error has a fixed text for 503 and 504, and quotes the body of a
// 502 if that is plain text. So a lasting failure is sent to it in that form, except through a proxy
// that fails over, which needs the 503.
//
// Source: k8s.io/apimachinery, pkg/api/errors, NewGenericServerResponse.
func (a Status) To(r *http.Request) Status {
	if a.Warning != "" || a.Code < http.StatusBadRequest || a.Message == "" || !dropsBody(r) {
		return a
	}
	lastingFailure := a.Code >= http.StatusBadGateway && a.RetryAfter == 0
	if lastingFailure && ToTerminal(r) && isDiscovery(r.URL.Path) && !hosts.AttemptOf(r.Header).FailsOver {
		a.Code = http.StatusBadGateway
		a.plain = true
	} else {
		a.Warning = "kuberelay: " + a.Message
	}
	return a
}

// dropsBody reports whether kubectl or Helm would drop the body of an error. They do during
// discovery and in kubectl auth whoami. kubectl 1.29 also does when a watch is refused.
func dropsBody(r *http.Request) bool {
	if isDiscovery(r.URL.Path) || strings.HasSuffix(r.URL.Path, "/selfsubjectreviews") {
		return true
	}
	return ToTerminal(r) && r.URL.Query().Has("watch")
}

// ToTerminal reports whether r comes from kubectl or Helm, which show the response to a person. They
// get a [Status] where other clients get the bare text of kubectl proxy.
func ToTerminal(r *http.Request) bool {
	agent := r.UserAgent()
	return strings.HasPrefix(agent, "kubectl/") || strings.HasPrefix(agent, "kubectl.exe/") ||
		strings.HasPrefix(agent, "Helm/")
}

// EndOfWatch returns the Status for the last event of the watch r, which kuberelay ends. It returns
// false if the watch is to end without an event, because its client can simply start another.
func EndOfWatch(r *http.Request, e *flight.EndedError) (Status, bool) {
	if e.Reason == flight.CloseNamespaces { // every client has to list again
		return Ended(e), true
	}
	if asksForBookmarks(r) && hosts.AttemptOf(r.Header).FailsOver {
		return Status{}, false // another kuberelay, which asks for the reason and tells its own client
	}
	if restartsByItself(r) && (e.Reason == flight.CloseExpired || e.Reason == flight.CloseRemoved) {
		return Status{}, false
	}
	var advice string
	switch e.Reason {
	case flight.CloseExpired:
		advice = "start it again with a new one"
	case flight.CloseGrant:
		advice = "kuberelay request asks for it again"
	case flight.CloseLimit:
		advice = "close other watches, and start it again"
	case flight.CloseRevoked, flight.CloseRemoved, flight.ClosePolicy:
		advice = "if it is refused when you start it again, ask kuberelay's operator"
	default:
		return Status{}, false
	}
	a := Ended(e)
	a.Message = "the watch was ended: " + e.Message + "; " + advice
	return a, true
}

func asksForBookmarks(r *http.Request) bool {
	asks, _ := strconv.ParseBool(r.URL.Query().Get("allowWatchBookmarks"))
	return asks
}

// restartsByItself reports whether a watch is an informer's, or that of Python's client. After a token has expired or
// a reload has replaced a token or a CA, the client may well have a valid credential. These clients then continue
// by themselves. After an error, informers would list everything again, and Python would raise an exception.
func restartsByItself(r *http.Request) bool {
	return asksForBookmarks(r) || strings.HasPrefix(r.UserAgent(), "OpenAPI-Generator/")
}

// ReportsRefusal reports whether the watch r, which cannot be resumed because of a refusal, is to end with that as
// its last event.
func ReportsRefusal(r *http.Request, refusal Status) bool {
	return refusal.Code != http.StatusUnauthorized || !restartsByItself(r)
}

// WatchRefused is for the last event of a watch that had lost its server, and was then refused with
// 401 or 403.
func WatchRefused(code int) Status {
	a := Forbidden("WatchRefused", "the watch cannot continue: the server now returns "+
		strconv.Itoa(code)+" "+http.StatusText(code)+"; start it again to see why")
	if code == http.StatusUnauthorized {
		a.Code = code
		a.Reason = metav1.StatusReasonUnauthorized
	}
	return a
}

// Warn adds a Warning header (RFC 7234, section 5.5). client-go drops a warning with a control character, and
// unescapes only quotes and backslashes.
func Warn(h http.Header, text string) {
	h.Add("Warning", `299 - "`+quotedText.Replace(message.Cut(message.OneLine(text), maxWarning))+`"`)
}

const maxWarning = 1024

var quotedText = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
