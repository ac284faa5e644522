package writecheck

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

// document is the body of a write.
type document interface {
	// uid is the object's metadata.uid.
	uid() string
	// name is its metadata.name.
	name() string
	// deletesUnsafely and dryRun read the body as DeleteOptions.
	deletesUnsafely() bool
	dryRun() []string
	// with returns the body with a UID and a resource version set, unless they are "". API servers treat
	// both as preconditions. JSON is re-encoded, which removes duplicate fields.
	with(uid, version string) ([]byte, error)
}

// mediaType is a Content-Type without parameters.
func mediaType(contentType string) string {
	kind, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(strings.TrimSpace(kind))
}

// readDocument reads a body. The error is a [*Refusal].
func readDocument(contentType string, body []byte) (d document, err error) {
	switch kind := mediaType(contentType); kind {
	case "application/yaml", "application/apply-patch+yaml":
		if !json.Valid(body) {
			if body, err = yaml.YAMLToJSONStrict(body); err != nil {
				break
			}
		}
		fallthrough
	case "", "application/json", "application/merge-patch+json", "application/strategic-merge-patch+json":
		d, err = readJSON[fields](body)
	case "application/json-patch+json":
		d, err = readJSON[operations](body)
	case runtime.ContentTypeProtobuf:
		d, err = readMessage(body)
	default: // after a 415, client-go falls back to JSON
		return nil, &Refusal{
			Code:    http.StatusUnsupportedMediaType,
			Message: fmt.Sprintf("the policy cannot check a body of the type %.80q: send JSON", kind),
		}
	}
	if err != nil { // err is not shown, because it may quote the body
		return nil, &Refusal{
			Code:    http.StatusBadRequest,
			Message: "the policy has to check the request's body, which is not what its Content-Type says, or has a field twice",
		}
	}
	return d, nil
}

func readJSON[T fields | operations](body []byte) (v T, err error) {
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	if err := decoder.Decode(&v); err != nil || v == nil || !json.Valid(body) {
		return nil, errors.New("not one JSON value of the expected type")
	}
	return v, nil
}

// fields is a JSON object, or a patch with the same shape.
type fields map[string]any

func (f fields) uid() string { return f.metadata("uid") }

func (f fields) name() string { return f.metadata("name") }

func (f fields) metadata(field string) string {
	metadata, _ := f["metadata"].(map[string]any)
	value, _ := metadata[field].(string)
	return value
}

func (f fields) dryRun() (values []string) {
	list, _ := f["dryRun"].([]any)
	for _, item := range list {
		value, _ := item.(string)
		values = append(values, value)
	}
	return values
}

func (f fields) deletesUnsafely() bool { return f[unsafeOption] == true }

func (f fields) with(uid, version string) ([]byte, error) {
	for name, value := range preconditions(uid, version) {
		if _, ok := f["metadata"].(map[string]any); !ok {
			f["metadata"] = make(map[string]any)
		}
		f["metadata"].(map[string]any)[name] = value
	}
	return encode(f)
}

// preconditions returns the fields of the metadata that are not "".
func preconditions(uid, version string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		if uid != "" && yield("uid", uid) && version != "" {
			yield("resourceVersion", version)
		}
	}
}

func encode(v any) ([]byte, error) {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false) // the body must not outgrow the API server's limit
	err := encoder.Encode(v)
	return b.Bytes(), err
}

// operations are a JSON patch (RFC 6902).
type operations []any

func (operations) uid() string { return "" }

func (operations) name() string { return "" }

func (operations) dryRun() []string { return nil }

func (operations) deletesUnsafely() bool { return false }

func (o operations) with(uid, version string) ([]byte, error) {
	for name, value := range preconditions(uid, version) {
		o = append(o, map[string]string{"op": "add", "path": "/metadata/" + name, "value": value})
	}
	return encode(o)
}

// message is an object in protobuf. It is read with the API server's own code.
type message struct{ runtime.Unknown }

const protobufPrefix = "k8s\x00"

func readMessage(body []byte) (*message, error) {
	envelope, found := bytes.CutPrefix(body, []byte(protobufPrefix))
	if !found {
		return nil, errors.New("no protobuf")
	}
	var m message
	return &m, m.Unmarshal(envelope)
}

func (m *message) uid() string { return string(m.metadata().UID) }

func (m *message) name() string { return m.metadata().Name }

func (m *message) metadata() metav1.ObjectMeta {
	var o metav1.PartialObjectMetadata
	if o.Unmarshal(m.Raw) != nil {
		return metav1.ObjectMeta{}
	}
	return o.ObjectMeta
}

func (m *message) dryRun() []string {
	var o metav1.DeleteOptions
	if o.Unmarshal(m.Raw) != nil {
		return nil
	}
	return o.DryRun
}

func (m *message) deletesUnsafely() bool {
	var o metav1.DeleteOptions
	return o.Unmarshal(m.Raw) == nil && o.IgnoreStoreReadErrorWithClusterBreakingPotential != nil &&
		*o.IgnoreStoreReadErrorWithClusterBreakingPotential
}

// with appends further metadata fields, which protobuf merges into the first.
func (m *message) with(uid, version string) ([]byte, error) {
	numbers := map[string]protowire.Number{"uid": 5, "resourceVersion": 6} // of ObjectMeta
	for name, value := range preconditions(uid, version) {
		metadata := protowire.AppendString(protowire.AppendTag(nil, numbers[name], protowire.BytesType), value)
		m.Raw = protowire.AppendBytes(protowire.AppendTag(m.Raw, 1, protowire.BytesType), metadata)
	}
	envelope, err := m.Marshal()
	return append([]byte(protobufPrefix), envelope...), err
}
