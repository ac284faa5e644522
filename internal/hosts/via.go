package hosts

import (
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
)

// ViaHeader lists the [Mark] of each kuberelay that has sent or forwarded a request, as CDN-Loop
// does for content delivery networks (RFC 8586). The standard Via is not used, because web servers
// behind the API server's proxy stop compressing when they see it.
const ViaHeader = "Kuberelay-Via"

const (
	markLength   = 12
	markAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567" // of [rand.Text]
	// maxMarks is the most marks that a request carries, and so the longest loop that is found.
	maxMarks = 16
)

// Mark identifies one cluster of one running kuberelay in the requests that are sent to that
// cluster. The zero value marks nothing.
type Mark struct{ field []string }

// NewMark returns a random mark.
func NewMark() Mark { return Mark{[]string{rand.Text()[:markLength]}} }

// String returns the mark as [ViaHeader] has it.
func (m Mark) String() string { return strings.Join(m.field, "") }

// In reports whether a request has the mark, which means that the request has come back.
func (m Mark) In(h http.Header) bool {
	return m.field != nil &&
		slices.ContainsFunc(h[ViaHeader], func(value string) bool { return strings.Contains(value, m.field[0]) })
}

// Add sets [ViaHeader] in out to the marks of the incoming request, followed by m. Whatever else a
// client has written into that field is left out.
func (m Mark) Add(out, in http.Header) {
	if m.field == nil {
		return
	}
	var marks []string
	for _, value := range in[ViaHeader] {
		for mark := range strings.SplitSeq(value, ",") {
			if mark = strings.TrimSpace(mark); len(mark) == markLength && strings.Trim(mark, markAlphabet) == "" {
				marks = append(marks, mark)
			}
		}
	}
	out[ViaHeader] = m.field
	if len(marks) > 0 {
		marks = append(marks, m.field[0])
		out[ViaHeader] = []string{strings.Join(marks[max(0, len(marks)-maxMarks):], ", ")}
	}
}

// LoopMessage is the message of the 508 for a forwarding loop. It is also the reason shown for a server whose
// probe gets a 508.
const LoopMessage = "the server leads back to the kuberelay that sent the request: use a kubeconfig, context or server that leads to the API servers"
