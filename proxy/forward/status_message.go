package forward

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/text/protofield"
)

// statusMessage returns the message of a Status in JSON or protobuf, or "" if there is none. The body may end
// anywhere, even inside the message, because [peekBody] reads only its start.
//
// Source: apimachinery, generated.proto of pkg/runtime and pkg/apis/meta/v1: Unknown{2: Status{3: message}}.
func statusMessage(body []byte) string {
	if unknown, ok := bytes.CutPrefix(body, []byte("k8s\x00")); ok {
		return string(protofield.At(unknown, 2, 3))
	}
	d := json.NewDecoder(bytes.NewReader(body))
	if first, _ := d.Token(); first != json.Delim('{') {
		return ""
	}
	for {
		key, _ := d.Token() // nil after an error
		name, ok := key.(string)
		if strings.EqualFold(name, "message") {
			return stringAfterKey(body[d.InputOffset():])
		}
		if !ok || d.Decode(new(json.RawMessage)) != nil {
			return ""
		}
	}
}

// openString matches a colon and a JSON string, up to its closing quote or an incomplete escape.
var openString = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\s*:\s*("(?:[^"\\]|\\[^u]|\\u[[:xdigit:]]{4})*)`)
})

// stringAfterKey decodes as much of a JSON member's value as there is. It returns "" unless that is a string.
func stringAfterKey(rest []byte) (value string) {
	if match := openString().FindSubmatch(rest); match != nil {
		_ = json.Unmarshal([]byte(string(match[1])+`"`), &value) // an error leaves it empty
	}
	return value
}
