package forward

import (
	"strings"
	"testing"
	"unicode/utf8"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kuberelay/kuberelay/proxy/steering"
)

func TestTheMessageOfAServerError(t *testing.T) {
	raw, _ := (&metav1.Status{Message: "no key"}).Marshal()
	envelope, _ := (&runtime.Unknown{Raw: raw}).Marshal()
	for body, want := range map[string]string{
		`{"kind":"Status","message":"no key"}`: "no key",
		"k8s\x00" + string(envelope):           "no key",
		"bad gateway\n":                        "bad gateway",
		`{"message":"Post \"https://node/exec/a/b/c?command=login\u0026command=hunter2\": refused"}`: `Post "https://node/exec/a/b/c": refused`,
	} {
		if got := newServerError(500, []byte(body)).Message; got != want {
			t.Errorf("%q has the message %q, want %q", body, got, want)
		}
	}
}

func FuzzServerError(f *testing.F) {
	f.Add([]byte("\x03" + `{"metadata":{},"status":"Failure","message":"Internal error occurred: error sending request\n\u001b"}`))
	f.Add([]byte("k8s\x00\x12\x03\x1a\x01\xff"))
	f.Add([]byte(strings.Repeat("ü", 500)))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, e := range []*steering.ServerError{new(newServerError(500, body)), execError(body)} {
			if e != nil && (len(e.Message) > 310 || !utf8.ValidString(e.Message) || strings.ContainsAny(e.Message, "\n\x1b")) {
				t.Errorf("the message %q is not one short line", e.Message)
			}
		}
	})
}
