package errorstream

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
)

func TestWhatAWebSocketGetsAfterItsLastWrite(t *testing.T) {
	const (
		reason = "kuberelay has ended the exec session: why"
		row    = "\x82\x04\x01row"
	)
	failure := "\x82\x7c\x03" + string(Failure(errors.New("why")))
	failure = failure[:1] + string([]byte{byte(len(failure) - 2)}) + failure[2:]
	for name, c := range map[string]struct {
		protocol   string
		stderr     bool
		sent, want string
	}{
		"with stderr":              {"v5.channel.k8s.io", true, row, "\x82\x2b\x02" + reason + "\n" + failure},
		"without stderr":           {"v4.channel.k8s.io", false, row, failure},
		"before version 4":         {"channel.k8s.io", false, row, "\x82\x2a\x03" + reason},
		"in base64":                {"base64.channel.k8s.io", false, "", "\x81\x393a3ViZXJlbGF5IGhhcyBlbmRlZCB0aGUgZXhlYyBzZXNzaW9uOiB3aHk="},
		"after a ping":             {"v5.channel.k8s.io", false, row + "\x89\x01\x03", failure},
		"after a whole message":    {"v5.channel.k8s.io", false, "\x02\x02\x01a\x80\x01\x03", failure},
		"inside a frame":           {"v5.channel.k8s.io", true, row[:4], ""},
		"between fragments":        {"v5.channel.k8s.io", true, "\x02\x02\x01a\x89\x00", ""},
		"after a close frame":      {"v5.channel.k8s.io", true, "\x88\x00", ""},
		"after the Status":         {"v5.channel.k8s.io", true, row + "\x82\x03\x03{}\x89\x01a", ""},
		"after a Status in base64": {"v4.base64.channel.k8s.io", true, "\x81\x053e30=", ""},
	} {
		for _, size := range []int{1, 100} {
			var client strings.Builder
			w := FollowWebSocket(&client, http.Header{"Sec-Websocket-Protocol": {c.protocol}}, c.stderr)
			for part := range slices.Chunk([]byte(c.sent), size) {
				if _, err := w.Write(part); err != nil {
					t.Fatal(err)
				}
			}
			if told := w.Fail(errors.New("why")); told != (c.want != "") || client.String() != c.sent+c.want {
				t.Errorf("%s, in pieces of %d: told %t, the client has %q, want %q", name, size, told, &client, c.sent+c.want)
			}
		}
	}
}
