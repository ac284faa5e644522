package hosts

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// ErrNoGrantAnywhere is why a proxy refuses a write itself: see [NoGrant].
var ErrNoGrantAnywhere = errors.New("no host has a grant for this client")

// RevokedMessage is the message of the 401 for a revoked client.
const RevokedMessage = "an operator has revoked the client, or the credential that it presents"

// IsRevocation reports whether a response is a host's 401 for a client or credential that an operator or a CA
// has revoked. It is false for an expired or unknown credential.
func IsRevocation(code int, body []byte) bool { return isRevocation(code, body, true) }

// IsRevocation is [IsRevocation] for an upstream's response to a client's request. An admission webhook can
// set any cause, so the cause is trusted only from a known host. Any other host is recognized
// by its exact message, which a webhook cannot forge: API servers prefix it with the webhook's name.
func (u *Upstreams) IsRevocation(id string, code int, body []byte) bool {
	return isRevocation(code, body, u.Is(id))
}

func isRevocation(code int, body []byte, byCause bool) bool {
	if code != http.StatusUnauthorized {
		return false
	}
	message, causes := parseStatus(body)
	if message == RevokedMessage {
		return true
	}
	hasCause := slices.Contains(causes, statusCause{"revoked"}) || slices.Contains(causes, statusCause{"revoked_certificate"})
	return byCause && hasCause
}

// StreamHeader, in a GET of [Path], has the request target of a stream that the host has ended. If the client
// may not open that stream now, the host returns 403 with DeniedCause and DeniedMessage.
const (
	StreamHeader  = "Kuberelay-Stream"
	DeniedCause   = "Stream"
	DeniedMessage = "the client's grants no longer allow the stream"
)

// IsDenial reports whether a response is a host's 403 with [DeniedCause].
func IsDenial(code int, body []byte) bool {
	_, causes := parseStatus(body)
	return code == http.StatusForbidden && slices.Contains(causes, statusCause{DeniedCause})
}

// RefusedCredentialCause is the cause of a host's 502 for a request that the API server has not
// processed, because it refuses the host's credential.
const RefusedCredentialCause = "UpstreamCredential"

// IsRefusedCredential reports whether a host's own response is a 502 with [RefusedCredentialCause].
func IsRefusedCredential(code int, body []byte) bool {
	_, causes := parseStatus(body)
	return code == http.StatusBadGateway && slices.Contains(causes, statusCause{RefusedCredentialCause})
}

// CredentialCause is the cause of a host's response if the credential that it has for the client does not work. That
// is a 403 if the cluster does not let the credential impersonate the client's user.
const CredentialCause = "Credential"

// HasCredentialCause reports whether a response's body is a Status with [CredentialCause].
func HasCredentialCause(body []byte) bool {
	_, causes := parseStatus(body)
	return slices.Contains(causes, statusCause{CredentialCause})
}

// RefusalError is the reason that a host has given for its 401.
type RefusalError string

func (e RefusalError) Error() string { return string(e) }

// ParseRefusal returns the reason in a 401, fit for a log line. It is empty for an API server's, which has no cause.
func ParseRefusal(body []byte) RefusalError {
	const longest = 300
	text, causes := parseStatus(body)
	if len(causes) == 0 {
		return ""
	}
	return RefusalError(message.Cut(message.OneLine(text), longest))
}

type statusCause struct{ Reason string }

// parseStatus reads a Kubernetes Status. Anything else has no message and no causes.
func parseStatus(body []byte) (message string, causes []statusCause) {
	var status struct {
		Message string
		Details struct{ Causes []statusCause }
	}
	if json.Unmarshal(body, &status) != nil {
		return "", nil
	}
	return status.Message, status.Details.Causes
}
