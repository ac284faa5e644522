package audit

import "time"

// Stage is how far a request had come when its event was written.
type Stage string

// The stages.
const (
	// StageRequestReceived is before anything was sent to the cluster.
	StageRequestReceived Stage = "RequestReceived"
	// StageResponseStarted is after the response headers. Only long-running requests have it: watches,
	// followed logs and upgrades.
	StageResponseStarted Stage = "ResponseStarted"
	// StageResponseComplete is after the last byte. Every request that reached
	// HTTP handling has one, including refused ones.
	StageResponseComplete Stage = "ResponseComplete"
)

// Event is one line of the log: plain data, which [Log.Write] encodes as an
// audit.k8s.io/v1 Event of level Metadata and does not keep. Empty fields are
// left out. Texts from clients that are too long are cut and end in "[cut]", so
// that no line is longer than 64 KiB.
type Event struct {
	// Stage is one of the constants above.
	Stage Stage
	// AuditID is the request's Audit-ID, which was also sent to the cluster.
	AuditID string

	// RequestURI is the request target as the client sent it. Write removes
	// secrets: user information, the values of query parameters whose names
	// suggest a secret, and the whole query if it goes through a cluster's
	// proxy subresource to something that is not Kubernetes. If Object is nil,
	// any path segment "proxy" counts as such.
	RequestURI string
	// Verb is the verb from Kubernetes' RequestInfo. For a non-resource path, it is the HTTP method in
	// lower case.
	Verb string

	// User is the client; its Username is the client's name. It is zero if the
	// client was not authenticated.
	User User
	// Impersonated is the user that the cluster was asked to impersonate; nil
	// if the credential's own user was used.
	Impersonated *User
	// SourceIP is the peer's address, without the port.
	SourceIP string
	// ForwardedFor holds the values of the X-Forwarded-For header, which any client can send. Their
	// last 256 bytes are written as an annotation.
	ForwardedFor []string
	// UserAgent is the client's User-Agent header. Do not trust it.
	UserAgent string

	// Object is what the request is about; nil for a path that is not a
	// resource, and for requests that were refused before that was known.
	Object *ObjectRef

	// RequestObject is a JSON object without newlines, or nil. It makes the level Request. It is neither checked nor
	// cut, so it must not come from a client.
	RequestObject []byte

	// Code is the status code of the response; 0 omits it, for events before
	// the response.
	Code int32
	// Reason and Message come from the Status in the response.
	Reason, Message string

	// RequestReceived is when the request's header had been read.
	RequestReceived time.Time
	// Timestamp is when the request reached Stage.
	Timestamp time.Time

	// Annotations hold data that Kubernetes has no field for. Empty values are left out. If a key is
	// repeated, readers see the last value.
	Annotations []Annotation
}

// User is a user as in Kubernetes' authentication API.
type User struct {
	Username, UID string
	Groups        []string
	// Extra is written in the order of its keys.
	Extra map[string][]string
}

// ObjectRef names the object or collection that a request is about. APIGroup
// is empty for the core group.
type ObjectRef struct {
	Resource, Namespace, Name, Subresource, APIGroup, APIVersion string
}

// Annotation is one key and value, such as kuberelay/client and alice. Keys
// should name their origin before a slash; values should be short.
type Annotation struct {
	Key, Value string
}
