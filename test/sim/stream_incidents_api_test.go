//go:build slow && !race

package sim

import (
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"time"
)

// ServeHTTP implements [http.Handler]. It applies the fault to a new request.
func (s *streamServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f := s.fault.Load()
	query := r.URL.Query()
	servedByCache := f.stalls == stallsCache && query.Has("resourceVersion")
	w.Header().Set("Content-Type", "application/json")
	w.Header()["Audit-Id"] = r.Header["Audit-Id"]
	switch {
	case strings.HasPrefix(r.URL.Path, "/readyz"), strings.HasPrefix(r.URL.Path, "/livez"):
		writeHealth(w, r.URL.Path, f.failedCheck)
	case r.URL.Path == "/version":
		fmt.Fprint(w, `{"major":"1","minor":"34","gitVersion":"v1.34.0"}`)
	case r.Header.Get("Authorization") == "":
		writeFailure(w, http.StatusForbidden, `User "system:anonymous" cannot get this resource`)
	case f.hangs && !servedByCache:
		for s.fault.Load() == f && r.Context().Err() == nil {
			time.Sleep(stageTick)
		}
		writeFailure(w, http.StatusGatewayTimeout, "request did not complete within the allotted timeout")
	case f.code != 0:
		writeFailure(w, f.code, "injected fault")
	case f.cacheRestart && query.Has("watch"):
		writeFailure(w, http.StatusTooManyRequests, "storage is (re)initializing")
	default:
		streamResponse{server: s, w: w, r: r, query: query, faultAtStart: f}.route()
	}
}

func (x streamResponse) route() {
	resource := path.Base(x.r.URL.Path)
	switch {
	case resource == "apiservices": // the core group is built in
		fmt.Fprint(x.w, `{"kind":"APIServiceList","items":[{"spec":{"version":"v1"}}]}`)
	case resource == "log":
		x.log()
	case x.r.URL.Path == stageObject.target:
		fmt.Fprint(x.w, configMapJSON(0, 1, ""))
	case resource != "configmaps":
		serveProbe(x.w, x.r, cluster, true)
	case x.query.Has("watch"):
		x.watch()
	default:
		x.list()
	}
}

func writeHealth(w http.ResponseWriter, endpoint, failedCheck string) {
	unready := endpoint == "/readyz" && failedCheck != ""
	dead := endpoint == "/livez" && failedCheck == "etcd"
	if unready || dead {
		body := fmt.Sprintf("[+]ping ok\n[-]%s failed: reason withheld\n%s check failed", failedCheck, path.Base(endpoint))
		http.Error(w, body, http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/plain")
	fmt.Fprint(w, "ok")
}

func writeFailure(w http.ResponseWriter, code int, message string) {
	if code == http.StatusTooManyRequests || code == http.StatusGatewayTimeout {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(code)
	fmt.Fprint(w, statusJSON(code, message))
}

func writeEvent(w io.Writer, eventType, object string) {
	fmt.Fprintf(w, `{"type":%q,"object":%s}`+"\n", eventType, object)
}

// The JSON below is written as text, to keep the fields in an API server's order.

func statusJSON(code int, message string) string {
	reasons := map[int]string{403: "Forbidden", 410: "Expired", 429: "TooManyRequests", 500: "InternalError", 504: "Timeout"}
	return fmt.Sprintf(`{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":%q,"reason":%q,"code":%d}`,
		message, reasons[code], code)
}

func configMapJSON(number, version int, data string) string {
	return fmt.Sprintf(`{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"%d","namespace":"default","resourceVersion":"%d"},"data":{"key":"%s"}}`,
		number, version, data)
}

func bookmarkJSON(version int, annotations string) string {
	return fmt.Sprintf(`{"kind":"ConfigMap","apiVersion":"v1","metadata":{"resourceVersion":"%d","annotations":{%s}}}`, version, annotations)
}
