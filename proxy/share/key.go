package share

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/http/h1"
)

const auditID = "Audit-Id"

// personalFields are the header fields that describe a client's request, and change
// neither who calls nor what the answer is. With User-Agent, they are the only ones
// in which identical watches may differ: an unknown field may be part of an identity.
var personalFields = []string{auditID, "X-Forwarded-For", "Traceparent", "Tracestate", "Baggage", "Kubectl-Command", "Kubectl-Session", "Kuberelay-Attempt", "Kuberelay-Via"}

// personalParameters say where a watch begins and when it ends. client-go repeats
// timeoutSeconds in timeout, which API servers ignore for a watch.
var personalParameters = []string{"resourceVersion", "resourceVersionMatch", "sendInitialEvents", "allowWatchBookmarks", "timeoutSeconds", "timeout"}

// key is equal for identical watches. It is a digest, so it is small and holds no credential.
type key struct {
	request     [sha256.Size]byte
	certificate auth.TLSIdentity
}

// span is the part of a topic's events that one request asks for.
type span struct {
	after   uint64        // a resource version; 0: only an API server can begin this watch
	timeout time.Duration // 0: none
	cached  bool          // it begins with whatever state its API server has
}

// parse reads a request as it goes upstream. It reports false if that cannot be shared.
func parse(target string, header http.Header, certificate auth.TLSIdentity) (k key, s span, ok bool) {
	path, raw, _ := strings.Cut(target, "?")
	query, err := url.ParseQuery(raw)
	// Only the first event of a Table has the columns.
	if err != nil || slices.ContainsFunc(header["Accept"], func(v string) bool { return strings.Contains(v, "Table") }) {
		return k, s, false
	}
	if query.Has("timeoutSeconds") {
		seconds, err := strconv.ParseUint(query.Get("timeoutSeconds"), 10, 31)
		if err != nil {
			return k, s, false
		}
		s.timeout = time.Duration(seconds) * time.Second
	}
	version, err := strconv.ParseUint(query.Get("resourceVersion"), 10, 64)
	// Without a version, only a watch-list is certain to begin with etcd's present state.
	s.cached = err == nil && version == 0 || query.Get("resourceVersion") == "" && !query.Has("sendInitialEvents")
	if err == nil && !query.Has("sendInitialEvents") && !query.Has("resourceVersionMatch") {
		s.after = version
	}
	return key{digest(path, common(query), header), certificate}, s, true
}

// common removes from a query the parameters in which identical watches may differ.
func common(query url.Values) url.Values {
	for _, name := range personalParameters {
		delete(query, name)
	}
	return query
}

func digest(path string, query url.Values, header http.Header) [sha256.Size]byte {
	var text []byte
	add := func(s string) { text = append(binary.AppendUvarint(text, uint64(len(s))), s...) }
	add(path)
	add(query.Encode())
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if name == "User-Agent" || slices.Contains(personalFields, name) {
			continue
		}
		for _, value := range header[name] {
			add(name)
			add(value)
		}
	}
	return sha256.Sum256(text)
}

// feedRequest returns the request for the events after a version, without what is personal
// in a client's.
func feedRequest(like *h1.Request, id string, after uint64) *h1.Request {
	header := like.Header.Clone()
	for _, name := range personalFields {
		delete(header, name)
	}
	header.Set(auditID, id)
	path, raw, _ := strings.Cut(like.Target, "?")
	query, _ := url.ParseQuery(raw) // parse has accepted it
	query = common(query)
	query.Set("resourceVersion", strconv.FormatUint(after, 10))
	query.Set("allowWatchBookmarks", "true")
	// Two seconds before that, the API server sends a bookmark: the next feed begins there.
	query.Set("timeoutSeconds", strconv.Itoa(int(lifetime/time.Second)))
	return &h1.Request{Method: http.MethodGet, Target: path + "?" + query.Encode(), Host: like.Host, Header: header, Echo: auditID}
}
