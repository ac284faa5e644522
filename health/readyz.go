package health

import (
	"bytes"
	"net/http"
	"regexp"
	"strings"
	"sync"
)

const (
	maxChecks    = 32
	maxCheckName = 100
)

// interpret converts a probe's HTTP response to a Result. credential is true if the probe was
// authenticated.
func interpret(path string, code int, body []byte, credential bool) Result {
	r := Result{Code: code}
	name := strings.TrimPrefix(path, "/")
	switch {
	case code >= 200 && code < 300:
		r.Kind = Pass
	case code == http.StatusUnauthorized && !credential:
		// The server is up, and may accept the credentials that clients send.
		r.Kind = Pass
		r.Note = name + " needs a credential and the probe has none, treated as ready"
	case code == http.StatusUnauthorized:
		r.Kind = Credential
		r.Err = errCredentialRefused
	case code == http.StatusForbidden:
		// The server is up. Hardened clusters remove the binding of system:public-info-viewer, which
		// permits health checks.
		r.Kind = Pass
		r.Note = name + " forbidden, treated as ready"
	case code == http.StatusNotFound:
		r.Kind = Pass
		r.Note = name + " not found (a gateway?), treated as ready"
	case code == http.StatusTooManyRequests && !bytes.Contains(body, []byte("shutting down")):
		// The API server does not rate limit health checks, so this response is from a gateway.
		r.Kind = Pass
		r.Note = name + " is rate limited (a gateway?), treated as ready"
	default:
		r.Kind = NotReady
		r.FailedChecks = failedChecks(body)
	}
	return r
}

// failedChecks extracts the names from lines such as "[-]etcd failed: reason withheld" in a response
// of /readyz, /livez or /healthz. It skips malformed names, because the names are logged.
func failedChecks(body []byte) []string {
	var names []string
	for line := range bytes.Lines(body) {
		rest, ok := bytes.CutPrefix(line, []byte("[-]"))
		if !ok {
			continue
		}
		name, _, ok := bytes.Cut(rest, []byte(" "))
		if !ok || !validName(name) {
			continue
		}
		if names = append(names, string(name)); len(names) == maxChecks {
			break
		}
	}
	return names
}

var namePattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\w./:-]+$`) })

// validName reports whether a check name or UID from a server is safe to log.
func validName(b []byte) bool {
	return len(b) <= maxCheckName && namePattern().Match(b)
}
