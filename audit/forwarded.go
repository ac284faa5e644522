package audit

import "strings"

const annotationForwardedFor = "kuberelay/unverified-forwarded-for" // the whole addresses in the last 256 bytes of X-Forwarded-For. Any client can send it; an ingress adds the last address

// maxForwardedFor is how many bytes of that header are kept.
const maxForwardedFor = 256

// forwardedFor returns the annotation's value. A long header is truncated at the front, so that a
// client cannot push out the addresses that proxies appended. No partial address is kept.
func forwardedFor(values []string) (text string, wasCut bool) {
	text = strings.Join(values, ", ")
	if len(text) <= maxForwardedFor {
		return text, false
	}
	text = text[len(text)-maxForwardedFor:]
	if i := strings.IndexByte(text, ','); i >= 0 {
		return cut + text[i:], true
	}
	return cut, true
}
