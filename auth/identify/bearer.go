package identify

import (
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/auth/header"
)

const bearerScheme = "bearer"

// tokenHeaders holds the values of the request headers that are needed to find a token, whatever the case of
// their names.
type tokenHeaders struct {
	authorization []string
	subprotocols  []string // values of Sec-WebSocket-Protocol
	upgrade       []string
	connection    []string
}

// read collects the headers. net/http canonicalizes header names, but other code that fills an
// http.Header may not, and no credential must be overlooked.
func (h *tokenHeaders) read(from http.Header) {
	for name, values := range from {
		switch len(name) {
		case len("Authorization"):
			gather(&h.authorization, name, "Authorization", values)
		case len("Sec-WebSocket-Protocol"):
			gather(&h.subprotocols, name, "Sec-WebSocket-Protocol", values)
		case len("Upgrade"):
			gather(&h.upgrade, name, "Upgrade", values)
		case len("Connection"):
			gather(&h.connection, name, "Connection", values)
		}
	}
}

func gather(into *[]string, name, want string, values []string) {
	if !strings.EqualFold(name, want) {
		return
	}
	if *into == nil {
		*into = values
		return
	}
	*into = append((*into)[:len(*into):len(*into)], values...)
}

// TokenOf returns the bearer token that authenticated a request, or "" if it has none.
func TokenOf(from http.Header) string {
	var h tokenHeaders
	h.read(from)
	if token, refusal := h.bearer(); refusal == nil && token != "" {
		return token
	}
	token, _ := h.subprotocolBearer()
	return token
}

// asksForWebsocket reports whether the request may become a websocket connection
// (RFC 6455 §4.1).
func (h *tokenHeaders) asksForWebsocket() bool {
	return httpguts.HeaderValuesContainsToken(h.upgrade, "websocket") &&
		httpguts.HeaderValuesContainsToken(h.connection, "upgrade")
}

// bearer returns the token of the Authorization header, "" if there is no such header.
// Any other content is refused: a request with a credential that is not understood must
// not be treated as one without a credential.
func (h *tokenHeaders) bearer() (string, *Refusal) {
	switch len(h.authorization) {
	case 0:
		return "", nil
	case 1:
	default:
		return "", refuse(ReasonMalformed, "there is more than one Authorization header", "send one")
	}
	scheme, token, ok := strings.Cut(h.authorization[0], " ")
	if !ok || !strings.EqualFold(scheme, bearerScheme) {
		return "", refuse(ReasonMalformed, "the Authorization header is not \"Bearer TOKEN\"", "no other scheme is supported")
	}
	if !isToken(token) {
		return "", refuse(ReasonMalformed, "the Authorization header has no token after Bearer, or one with spaces or control characters", "")
	}
	return token, nil
}

// subprotocolBearer returns the token among the websocket subprotocols, "" if there is
// none or the request is not for a websocket. As with the API server there may be only
// one, and there must be another subprotocol for the connection to use.
func (h *tokenHeaders) subprotocolBearer() (string, *Refusal) {
	if len(h.subprotocols) == 0 || !h.asksForWebsocket() {
		return "", nil
	}
	const prefix = header.BearerSubprotocol
	encoded := ""
	tokens := 0
	others := 0
	for _, list := range h.subprotocols {
		for each := range strings.SplitSeq(list, ",") {
			each = strings.Trim(each, " \t")
			switch {
			case len(each) >= len(prefix) && strings.EqualFold(each[:len(prefix)], prefix):
				encoded = each[len(prefix):]
				tokens++
			case each != "":
				others++
			}
		}
	}
	switch {
	case tokens == 0:
		return "", nil
	case tokens > 1:
		return "", refuse(ReasonMalformed, "there is more than one bearer token among the websocket subprotocols", "send one")
	case others == 0:
		return "", refuse(ReasonMalformed, "the bearer token is the only websocket subprotocol", "also offer the one to use")
	case !isToken(encoded): // The decoder would skip line breaks.
		return "", refuse(ReasonMalformed, "the websocket subprotocol of the bearer token is not unpadded base64url", "")
	}
	raw, err := strict64.DecodeString(encoded)
	if err != nil {
		return "", refuse(ReasonMalformed, "the websocket subprotocol of the bearer token is not unpadded base64url", "")
	}
	token := string(raw)
	if !isToken(token) {
		return "", refuse(ReasonMalformed, "the bearer token among the websocket subprotocols has spaces or control characters", "")
	}
	return token, nil
}

// isToken reports whether s can be a token: visible ASCII, and not empty.
func isToken(s string) bool {
	for n := 0; n < len(s); n++ {
		if s[n] <= ' ' || s[n] >= 0x7f {
			return false
		}
	}
	return s != ""
}
