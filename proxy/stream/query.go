package stream

import (
	"net/url"
	"slices"
	"strings"
)

// rewrite removes the given keys from a raw query, and appends the given pairs. The other
// parameters stay as the client wrote them.
func rewrite(raw string, without []string, pairs ...string) string {
	var b strings.Builder
	b.Grow(len(raw) + 64)
	add := func(pair string) {
		if b.Len() > 0 {
			b.WriteByte('&')
		}
		b.WriteString(pair)
	}
	for pair := range strings.SplitSeq(raw, "&") {
		key, _, _ := strings.Cut(pair, "=")
		decoded, err := url.QueryUnescape(key)
		excluded := err == nil && slices.Contains(without, decoded)
		if excluded || pair == "" {
			continue
		}
		add(pair)
	}
	for _, pair := range pairs {
		add(pair)
	}
	return b.String()
}

// isTrue reports whether a boolean parameter is set, as the API server reads it.
//
// Source: apimachinery, pkg/runtime/conversion.go, Convert_Slice_string_To_bool.
func isTrue(query url.Values, key string) bool {
	values := query[key]
	return len(values) > 0 && values[0] != "0" && !strings.EqualFold(values[0], "false")
}
