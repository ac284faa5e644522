package writeretry

import (
	"bytes"
	"errors"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	cbor "k8s.io/apimachinery/pkg/runtime/serializer/cbor/direct"
	"k8s.io/apimachinery/pkg/util/json"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"
)

// object is a Kubernetes object, or a patch that has its form.
type object struct {
	// fields has only the metadata of an object in protobuf, because kuberelay knows no other schema.
	fields map[string]any
	// opaque has the remaining fields of such an object, as they were encoded, except empty ones.
	opaque map[string]bool
}

// decode returns nil for a body that is not an object of a known media type, such as a JSON patch.
func decode(mediaType string, body []byte) *object {
	o := new(object)
	var err error
	switch mediaType {
	case runtime.ContentTypeJSON, "application/merge-patch+json", "application/strategic-merge-patch+json":
		err = json.Unmarshal(body, &o.fields)
	case runtime.ContentTypeYAML, "application/apply-patch+yaml":
		if json.Unmarshal(body, &o.fields) != nil { // it is usually JSON, which is parsed much faster
			err = utilyaml.Unmarshal(body, &o.fields)
		}
	case runtime.ContentTypeCBOR, "application/apply-patch+cbor":
		err = cbor.Unmarshal(body, &o.fields)
	case runtime.ContentTypeProtobuf:
		err = o.decodeProtobuf(body)
	}
	if err != nil || o.fields == nil {
		return nil
	}
	return o
}

func (o *object) decodeProtobuf(body []byte) error {
	message, err := unwrapProtobuf(body)
	if err != nil {
		return err
	}
	var partial metav1.PartialObjectMetadata
	if err := partial.Unmarshal(message); err != nil {
		return err
	}
	const metadataField = 1
	for o.opaque = map[string]bool{}; len(message) > 0; {
		number, wireType, size := protowire.ConsumeField(message)
		if size < 0 {
			return protowire.ParseError(size)
		}
		// A string that is not set is encoded as an empty one, and may get a default.
		empty := wireType == protowire.BytesType && size == protowire.SizeTag(number)+protowire.SizeBytes(0)
		if number != metadataField && !empty {
			o.opaque[string(message[:size])] = true
		}
		message = message[size:]
	}
	o.fields, err = runtime.DefaultUnstructuredConverter.ToUnstructured(&partial)
	return err
}

// unwrapProtobuf returns the message in the envelope of Kubernetes' protobuf encoding.
func unwrapProtobuf(body []byte) ([]byte, error) {
	encoded, ok := bytes.CutPrefix(body, []byte("k8s\x00"))
	if !ok {
		return nil, errors.New("the body lacks the protobuf prefix")
	}
	var envelope runtime.Unknown
	err := envelope.Unmarshal(encoded)
	return envelope.Raw, err
}

// decodeOptions decodes the body of a DELETE. It fails on an option that it does not know, and that a repeat
// would therefore lose.
func decodeOptions(mediaType string, body []byte, options *metav1.DeleteOptions) error {
	if mediaType == runtime.ContentTypeJSON || mediaType == runtime.ContentTypeYAML {
		return yaml.UnmarshalStrict(body, options)
	}
	message, err := unwrapProtobuf(body)
	if err != nil || options.Unmarshal(message) != nil || options.Size() != len(message) {
		return errors.New("the options are not understood")
	}
	return nil
}

func (o *object) allMetadata() map[string]any {
	metadata, _ := o.fields["metadata"].(map[string]any)
	return metadata
}

// metadata returns a string field of the metadata, or "".
func (o *object) metadata(field string) string {
	value, _ := o.allMetadata()[field].(string)
	return value
}

// spec returns an object with only the spec. In protobuf, that is the field after the metadata.
func (o *object) spec() *object {
	const specField = 2
	only := &object{fields: map[string]any{"spec": o.fields["spec"]}, opaque: map[string]bool{}}
	for field := range o.opaque {
		if number, _, _ := protowire.ConsumeTag([]byte(field)); number == specField {
			only.opaque[field] = true
		}
	}
	return only
}

// contains reports whether a stored object has every value that was sent.
func (o *object) contains(sent *object) bool {
	for field := range sent.opaque {
		if !o.opaque[field] {
			return false
		}
	}
	return contains(o.fields, sent.fields)
}

// contains allows for what defaults and admission add: further fields, and further items at the end of a list.
func contains(stored, sent any) bool {
	switch sent := sent.(type) {
	case nil:
		return true
	case map[string]any:
		stored, _ := stored.(map[string]any)
		for name, value := range sent {
			if !contains(stored[name], value) {
				return false
			}
		}
		return true
	case []any:
		stored, _ := stored.([]any)
		if len(sent) == 0 { // an empty list may mean "none", as in a NetworkPolicy
			return len(stored) == 0
		}
		return len(stored) >= len(sent) && slices.EqualFunc(stored[:len(sent)], sent, contains)
	}
	return stored == sent
}
