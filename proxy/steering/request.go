package steering

import (
	"cmp"
	"path"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Request identifies a client's request to a [Table].
type Request struct {
	Client string
	Kind   Kind
	Scope  Scope
}

// Kind is a class of requests that a server probably fails alike. It has either a path or the other fields.
type Kind struct{ Verb, Group, Version, Resource, Subresource, Path string }

// Scope is what else may cause an error: a namespace's webhook, or for logs and exec sessions a pod's node.
type Scope struct{ Namespace, Pod string }

// ServerError is an error response that another API server might not give.
type ServerError struct {
	Code    int
	Message string
}

// String returns the path, or a form such as "patch deployments.apps/scale".
func (k Kind) String() string {
	return message.OneLine(cmp.Or(k.Path, k.Verb+" "+path.Join(strings.TrimSuffix(k.Resource+"."+k.Group, "."), k.Subresource)))
}

// clone returns a kind that shares no memory with its request's headers.
func (k Kind) clone() Kind {
	for _, s := range []*string{&k.Verb, &k.Group, &k.Version, &k.Resource, &k.Subresource, &k.Path} {
		*s = strings.Clone(*s)
	}
	return k
}

func (s Scope) clone() Scope { return Scope{strings.Clone(s.Namespace), strings.Clone(s.Pod)} }
