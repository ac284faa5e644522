package forward

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
)

// The cut may fall into an escape, into a character, or into the details after the message.
func TestATruncatedStatusKeepsItsMessage(t *testing.T) {
	status := apierrors.NewInternalError(errors.New("failed calling webhook " + strings.Repeat(`"größe" < \ `, 40))).ErrStatus
	compact, _ := json.Marshal(status)
	indented, _ := json.MarshalIndent(status, "", "  ")
	raw, _ := status.Marshal()
	envelope, _ := (&runtime.Unknown{Raw: raw}).Marshal()
	want := newServerError(500, []byte(status.Message))
	for name, body := range map[string][]byte{
		"JSON": compact, "indented JSON": indented, "protobuf": append([]byte("k8s\x00"), envelope...),
	} {
		for n := len(body) * 2 / 5; n <= len(body); n++ {
			if got := newServerError(500, body[:n]); got != want {
				t.Errorf("%d of %d bytes of %s have the message %.80q", n, len(body), name, got.Message)
				break
			}
		}
	}
}

func TestABodyWithoutAMessageOfItsOwnCountsAsText(t *testing.T) {
	for _, body := range []string{
		`{"details":{"message":"inner"}}`, `{"reason":"message","status":"x"}`, `["message","x"]`, `{"message":7}`, `{"kind":"Sta`, `{"mess`,
	} {
		if got := newServerError(500, []byte(body)).Message; got != body {
			t.Errorf("%s has the message %q", body, got)
		}
	}
}
