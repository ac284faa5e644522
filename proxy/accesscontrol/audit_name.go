package accesscontrol

import (
	"bytes"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// maxAuditedName is the length of the longest name that most resources allow. A client can send any length.
const maxAuditedName = 253

// Buffered notes the name of the object that a request creates, for the objectRef.name of its ResponseComplete
// audit event. The URL of a create has no name, so the name comes from the body. No decision depends on it.
//
// The event has no name if the object has only a generateName, if the body is YAML or CBOR, or if the request is
// refused before its body is read. The name is also missing if a body over [forward.PayloadSize] is streamed to
// the API server without being buffered, as it is with a caller credential.
func (s shared) Buffered(body []byte) {
	info := s.Caller.Request.Info
	namedInBody := info.IsResourceRequest && info.Verb == "create" && info.Name == ""
	if namedInBody && len(body) > 0 && s.auditLog() != nil {
		s.createdName = message.Cut(nameIn(s.HTTP.Header.Get("Content-Type"), body), maxAuditedName)
	}
}

// nameIn returns the metadata.name of an object in JSON or protobuf, and otherwise "".
func nameIn(contentType string, body []byte) string {
	switch mediaTypeOf(contentType) {
	case runtime.ContentTypeJSON:
		// As for the API server, keys are case-sensitive, and the last duplicate wins.
		var object struct {
			Metadata struct {
				Name string `json:"name"`
			} `json:"metadata"`
		}
		if json.Unmarshal(body, &object) == nil {
			return object.Metadata.Name
		}
	case runtime.ContentTypeProtobuf:
		if envelope, found := bytes.CutPrefix(body, []byte("k8s\x00")); found {
			object := field(envelope, 2)
			metadata := field(object, 1)
			return string(field(metadata, 1))
		}
	}
	return ""
}
