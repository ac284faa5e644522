package answer

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// This file knows what clients show of an answer. test/refusals checks it with the real programs.

// bodyDropped matches the paths at which kubectl and Helm drop the body of an error: discovery, the
// version, OpenAPI, and kubectl auth whoami. Any prefix may come first, such as /clusters/NAME.
var bodyDropped = regexp.MustCompile(`/(version|apis?|api/v1|apis/[^/]+/[^/]+|openapi/v.*|selfsubjectreviews)/?$`)

// maxMatchedPath limits the work that a refused request can cause.
const maxMatchedPath = 512

// To returns the answer in a form that the client of r shows. Where the client would drop the
// message, it is repeated as a warning. Elsewhere it is not, because kubectl would print it twice.
func (a Status) To(r *http.Request) Status {
	if a.Warning == "" && a.Code >= http.StatusBadRequest && a.Message != "" && dropsBody(r) {
		a.Warning = "kuberelay: " + a.Message
	}
	return a
}

// dropsBody is also true of a watch: kubectl 1.29 does not read why one is refused.
func dropsBody(r *http.Request) bool {
	return len(r.URL.Path) <= maxMatchedPath && bodyDropped.MatchString(r.URL.Path) || ToTerminal(r) && r.URL.Query().Has("watch")
}

// ToTerminal reports whether r comes from kubectl or Helm, which show the answer to a person. They
// get a [Status] where other clients get the bare text of kubectl proxy.
func ToTerminal(r *http.Request) bool {
	agent := r.UserAgent()
	return strings.HasPrefix(agent, "kubectl/") || strings.HasPrefix(agent, "kubectl.exe/") || strings.HasPrefix(agent, "Helm/")
}

// EndOfWatch returns the Status for the last event of the watch r, which kuberelay ends. It returns
// false if the watch is to end without an event, because its client can simply start another.
func EndOfWatch(r *http.Request, e *flight.EndedError) (Status, bool) {
	if e.Reason == flight.CloseNamespaces { // every client has to list again
		return Ended(e), true
	}
	resumes, _ := strconv.ParseBool(r.URL.Query().Get("allowWatchBookmarks"))
	if resumes && hosts.AttemptOf(r.Header).FailsOver {
		return Status{}, false // another kuberelay, which asks for the reason and tells its own client
	}
	var advice string
	switch e.Reason {
	case flight.CloseExpired:
		// Informers and Python's client continue with a new token. After an error, informers would
		// list everything again, and Python would raise an exception.
		if resumes || strings.HasPrefix(r.UserAgent(), "OpenAPI-Generator/") {
			return Status{}, false
		}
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

// WatchRefused is for the last event of a watch that had lost its server, and was then refused with
// 401 or 403.
func WatchRefused(code int) Status {
	a := Forbidden("WatchRefused", "the watch cannot continue: the server now answers "+
		strconv.Itoa(code)+" "+http.StatusText(code)+"; start it again to see why")
	if code == http.StatusUnauthorized {
		a.Code, a.Reason = code, metav1.StatusReasonUnauthorized
	}
	return a
}

// Warn adds a Warning header (RFC 7234, section 5.5). client-go drops one that has a
// control character, and knows no escapes but those of a quote and a backslash.
func Warn(h http.Header, text string) {
	h.Add("Warning", `299 - "`+quotedText.Replace(message.Cut(message.OneLine(text), maxWarning))+`"`)
}

const maxWarning = 1024

var quotedText = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
