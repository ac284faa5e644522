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
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

const auditID = "Audit-Id"

// perClientFields are the header fields that describe a client's request but affect neither its
// identity nor the events. Identical watches may differ only in these fields and in User-Agent,
// because an unknown field may be part of an identity.
var perClientFields = []string{
	auditID, "Accept-Encoding", "X-Forwarded-For", "Traceparent", "Tracestate", "Baggage",
	"Kubectl-Command", "Kubectl-Session", "Kuberelay-Attempt", "Kuberelay-Via",
}

// perClientParameters say where a watch begins and when it ends. client-go repeats
// timeoutSeconds in timeout, which API servers ignore for a watch.
var perClientParameters = []string{
	"resourceVersion", "resourceVersionMatch", "sendInitialEvents", "allowWatchBookmarks", "timeoutSeconds", "timeout",
}

// key is equal for identical watches. It is a digest, so it is small and holds no credential.
type key struct {
	request     [sha256.Size]byte
	certificate auth.TLSIdentity
}

// span is the part of a topic's events that one request asks for.
type span struct {
	after   uint64        // the resource version to start after; 0 if only an API server can begin this watch
	timeout time.Duration // 0 if there is no timeout
	cached  bool          // the watch begins with whatever state its API server has cached
}

// parse derives the key and the span from a request as it is sent upstream. It returns false if the
// request cannot be shared.
func parse(target string, header http.Header, certificate auth.TLSIdentity) (k key, s span, ok bool) {
	path, raw, _ := strings.Cut(target, "?")
	query, err := url.ParseQuery(raw)
	// Tables are not shared, because only their first event has the column definitions.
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
	// Without a version, only a watch-list is certain to begin with etcd's current state.
	anyVersion := err == nil && version == 0
	plainWithoutVersion := query.Get("resourceVersion") == "" && !query.Has("sendInitialEvents")
	s.cached = anyVersion || plainWithoutVersion
	if err == nil && !query.Has("sendInitialEvents") && !query.Has("resourceVersionMatch") {
		s.after = version
	}
	return key{digest(path, withoutPerClientParameters(query), header), certificate}, s, true
}

// withoutPerClientParameters removes from a query the parameters in which identical watches may differ.
func withoutPerClientParameters(query url.Values) url.Values {
	for _, name := range perClientParameters {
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
		if name == "User-Agent" || slices.Contains(perClientFields, name) {
			continue
		}
		for _, value := range header[name] {
			add(name)
			add(value)
		}
	}
	return sha256.Sum256(text)
}

// feedRequest returns the request for the events after a version. It copies a client's request
// without the per-client fields and parameters.
func feedRequest(like *httpclient.Request, id string, after uint64) *httpclient.Request {
	header := like.Header.Clone()
	for _, name := range perClientFields {
		delete(header, name)
	}
	header.Set(auditID, id)
	path, raw, _ := strings.Cut(like.Target, "?")
	query, _ := url.ParseQuery(raw) // cannot fail: parse has accepted the query
	query = withoutPerClientParameters(query)
	query.Set("resourceVersion", strconv.FormatUint(after, 10))
	query.Set("allowWatchBookmarks", "true")
	// Two seconds before the timeout, the API server sends a bookmark, at which the next feed
	// begins.
	query.Set("timeoutSeconds", strconv.Itoa(int(lifetime/time.Second)))
	return &httpclient.Request{
		Method: http.MethodGet, Target: path + "?" + query.Encode(), Host: like.Host,
		Header: header, Echo: auditID, Client: like.Client, Movable: true,
	}
}
