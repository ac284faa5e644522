package header

import (
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// sharedDropped lists, in lower case, the headers that a shared listener drops besides
// those that [classify] knows. A name that ends in "-" is a prefix.
var sharedDropped = [...]string{
	"audit-id", // the data path sets its own
	"cookie", "cookie2",
	"forwarded",
	"kuberelay-attempt", // is addressed to this host, not to the API server
	"via",
	"x-forwarded-", "x-real-ip", "x-original-", "x-client-ip", "x-cluster-client-ip",
	"x-http-method", "x-http-method-", "x-method-override",
}

// classifyShared is [classify] for a shared listener. The switch is a fast path for
// the headers that Kubernetes clients usually send, in their canonical spelling.
func classifyShared(name string) headerKind {
	switch name {
	case "Accept", "Accept-Encoding", "Accept-Language", "Cache-Control", "Content-Type", "Content-Encoding",
		"If-Match", "If-None-Match", "Kubectl-Command", "Kubectl-Session", "Range", "Sec-Websocket-Extensions",
		"Sec-Websocket-Key", "Sec-Websocket-Version", "Traceparent", "X-Request-Id", "X-Stream-Protocol-Version":
		return headerPlain
	case webSocketProtocol:
		return headerWebSocketProtocol
	}
	kind := classify(name)
	if kind != headerPlain {
		return kind
	}
	if !httpguts.ValidHeaderFieldName(name) {
		return headerDropped
	}
	if matches, _ := matchAnyCase(name, "sec-websocket-protocol"); matches {
		return headerWebSocketProtocol
	}
	first := name[0] | 0x20 // the first letter in lower case
	for _, dropped := range sharedDropped {
		if dropped[0] != first {
			continue
		}
		if matches, _ := matchAnyCase(name, dropped); matches {
			return headerDropped
		}
	}
	return headerPlain
}

const webSocketProtocol = "Sec-Websocket-Protocol"

// BearerSubprotocol begins the WebSocket subprotocol that carries a bearer token, for
// clients that cannot set a header (k8s.io/apiserver/pkg/authentication/request/websocket).
// The token follows in unpadded base64url.
const BearerSubprotocol = "base64url.bearer.authorization.k8s.io."

// withoutBearer returns the subprotocols that are not bearer tokens.
func withoutBearer(values []string) []string {
	if !slices.ContainsFunc(values, func(v string) bool { return containsFold(v, BearerSubprotocol) }) {
		return values
	}
	var kept []string
	for _, v := range values {
		for protocol := range strings.SplitSeq(v, ",") {
			protocol = strings.TrimSpace(protocol)
			if protocol != "" && !containsFold(protocol, BearerSubprotocol) {
				kept = append(kept, protocol)
			}
		}
	}
	if len(kept) == 0 {
		return nil
	}
	return []string{strings.Join(kept, ", ")}
}

func containsFold(s, lower string) bool { return strings.Contains(strings.ToLower(s), lower) }
