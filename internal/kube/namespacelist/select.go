// Package namespacelist limits a list or watch of namespaces to given names and patterns.
//
// The API server does the selecting, by the label kubernetes.io/metadata.name, which it sets on
// every namespace. Label selectors have no patterns, so this package looks up the names that
// match, and notices when a watch's selector lacks a namespace.
package namespacelist

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/text/wildcard"
)

const (
	// nameLabel holds a namespace's name, and nobody can set it to another value.
	//
	// Source: KEP-2161, Kubernetes 1.21 and later.
	nameLabel = "kubernetes.io/metadata.name"

	collection = "/api/v1/namespaces"

	// lookupTimeout bounds one list of all namespaces.
	lookupTimeout = 10 * time.Second
)

// Get sends a GET to the cluster, as the user who sends the selected request. If stream is not nil,
// it reads the body of a 200 while that arrives. Otherwise Get returns the body.
type Get func(ctx context.Context, target, accept string, stream func(io.Reader)) (status int, body []byte, err error)

// RefusedError is a response other than 200 to the lookup of names.
type RefusedError struct {
	Code int
	Body []byte
}

func (e *RefusedError) Error() string {
	return "the API server responded to the request for namespaces with HTTP " + strconv.Itoa(e.Code)
}

// Selection is a list or watch that is limited to some namespaces.
type Selection struct {
	// Query is the raw query that goes to the API server in place of the client's.
	Query string

	get      Get
	patterns []string // without plain names
	names    []string // in the selector, sorted
	version  uint64   // of the lookup from which names come
	from     uint64   // the version after which a watch's events begin
}

// Select limits a request with the client's raw query to the allowed names and patterns. It sends
// one list if there are patterns, and nothing otherwise.
func Select(ctx context.Context, get Get, allowed []string, rawQuery string, watch bool) (*Selection, error) {
	s := &Selection{Query: rawQuery, get: get}
	if slices.Contains(allowed, "*") {
		return s, nil
	}
	for _, namespace := range allowed {
		if strings.Contains(namespace, "*") {
			s.patterns = append(s.patterns, namespace)
		} else {
			s.names = append(s.names, namespace)
		}
	}
	// Like the API server, ignore malformed pairs. The query is encoded anew, so that no server can
	// find another selector in it.
	query, _ := url.ParseQuery(rawQuery)
	if len(s.patterns) > 0 {
		if err := s.expand(ctx, query, watch); err != nil {
			return nil, err
		}
	}
	slices.Sort(s.names)
	s.names = slices.Compact(s.names)
	query.Set("labelSelector", selector(s.names, query.Get("labelSelector")))
	s.Query = query.Encode()
	return s, nil
}

// expand adds the names that match the patterns. It pins a list to the lookup's resource version. At a
// later version, the list could omit a namespace created since the lookup, and a watch from that version
// would never report it.
func (s *Selection) expand(ctx context.Context, query url.Values, watch bool) error {
	asked := query.Get("resourceVersion")
	pin := !watch && query.Get("continue") == ""
	at := url.Values{}
	if pin && asked != "" && asked != "0" {
		at["resourceVersion"] = query["resourceVersion"]
		at["resourceVersionMatch"] = query["resourceVersionMatch"]
	}
	found, version, err := s.lookUp(ctx, at)
	if err != nil {
		return err
	}
	s.names = append(s.names, found...)
	s.version = version
	s.from = version
	if pin {
		query.Set("resourceVersion", strconv.FormatUint(version, 10))
		query.Set("resourceVersionMatch", "Exact")
	}
	if from, _ := strconv.ParseUint(asked, 10, 64); from > 0 && !initialEvents(query) {
		s.from = min(from, version)
	}
	return nil
}

// initialEvents reports whether a watch begins with the present state, whatever its version is.
//
// Source: apimachinery, pkg/runtime/conversion.go, Convert_Slice_string_To_Pointer_bool.
func initialEvents(query url.Values) bool {
	value := query.Get("sendInitialEvents")
	return query.Has("sendInitialEvents") && value != "0" && !strings.EqualFold(value, "false")
}

// object holds the fields that are read from a namespace, a bookmark or a list.
type object struct {
	Metadata struct{ Name, ResourceVersion string }
}

func (o *object) version() uint64 {
	version, _ := strconv.ParseUint(o.Metadata.ResourceVersion, 10, 64)
	return version
}

// metadataOnly is the Accept header that asks for objects without their contents.
func metadataOnly(kind string) string {
	return "application/json;as=" + kind + ";g=meta.k8s.io;v=v1,application/json"
}

// lookUp returns the namespaces that match a pattern, and the version of their list.
func (s *Selection) lookUp(ctx context.Context, at url.Values) (names []string, version uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	target := strings.TrimSuffix(collection+"?"+at.Encode(), "?")
	status, body, err := s.get(ctx, target, metadataOnly("PartialObjectMetadataList"), nil)
	switch {
	case err != nil:
		return nil, 0, err
	case status != http.StatusOK:
		return nil, 0, &RefusedError{status, body}
	}
	var list struct {
		object
		Items []object
	}
	if json.Unmarshal(body, &list) != nil || list.version() == 0 {
		return nil, 0, fmt.Errorf("the response to GET %s is not a list with a resource version", collection)
	}
	for _, item := range list.Items {
		if s.matches(item.Metadata.Name) {
			names = append(names, item.Metadata.Name)
		}
	}
	return names, list.version(), nil
}

func (s *Selection) matches(name string) bool {
	return slices.ContainsFunc(s.patterns, func(pattern string) bool { return wildcard.Match(pattern, name) })
}

// selector combines a label selector for the names with the client's own selector. The client's selector
// comes last, because the API server stops parsing at a NUL.
//
// Source: apimachinery, pkg/labels/selector.go.
func selector(names []string, clients string) string {
	own := nameLabel + ",!" + nameLabel // matches nothing, whereas "in ()" matches an empty value
	if len(names) > 0 {
		own = nameLabel + " in (" + strings.Join(names, ",") + ")"
	}
	if strings.TrimSpace(clients) == "" {
		return own
	}
	return own + "," + clients
}
