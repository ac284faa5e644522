package hosts

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
)

// Accept is the Accept field of every probe. A host answers such a GET with a [Report], whatever
// the path and the client's policy. API servers and earlier releases answer as for */*.
const Accept = "application/vnd.kuberelay.report+json, */*"

// GroupsPath answers a GET with an APIServiceList that has only what a client needs to resume the
// watches of custom resources: which groups are aggregated.
const GroupsPath = "/kuberelay/v1/apiservices"

// Report is a host's answer to a probe: HTTP 200, or 503 if there is a problem.
type Report struct {
	List
	// Cluster is the host's name for the probed cluster; "" if the client has no grant for it.
	Cluster string `json:"cluster,omitempty"`
	// UID is that of the cluster's namespace kube-system, if the host knows it.
	UID string `json:"uid,omitempty"`
	// UIDHidden says that the cluster does not let the host read the UID. Earlier releases do not set it.
	UIDHidden bool    `json:"uidHidden,omitempty"`
	Problem   Problem `json:"problem,omitempty"`
	// Removed are the URLs of the hosts that operators have removed. It is nil, and not just empty,
	// if the host cannot know of removals: it has no gossip, or runs v0.2.0.
	Removed []string `json:"removed,omitzero"`
}

// Problem is why clients should prefer other hosts.
type Problem string

// The problems of a host.
const (
	Stopping     Problem = "stopping"
	Starting     Problem = "starting"
	Drained      Problem = "drained"
	CutOff       Problem = "cut-off"
	Degraded     Problem = "degraded"
	NoAudit      Problem = "audit"
	Unidentified Problem = "unidentified"

	RefusedCredential Problem = "credential"
)

var problems = map[Problem]string{
	Stopping:     "the host is stopping",
	Starting:     "the host has just started, and does not know its peers' revocations yet",
	Drained:      "an operator has drained the host",
	CutOff:       "the host cannot reach the cluster",
	Degraded:     "none of the host's API servers is READY",
	NoAudit:      "the host cannot write its audit log",
	Unidentified: "the host does not know its cluster's UID yet",

	RefusedCredential: "the cluster refuses the credential that the host has for this client",
}

// Describe returns the problem as a sentence. A later release may have more problems.
func (p Problem) Describe() string {
	if text, known := problems[p]; known {
		return text
	}
	return "the host is not ready"
}

// reportKind begins every report, so that other answers are not parsed.
const reportKind = `{"kind":"HostReport",`

// MarshalJSON implements [json.Marshaler].
func (r Report) MarshalJSON() ([]byte, error) {
	type fields Report
	if r.Hosts == nil {
		r.Hosts = []Host{}
	}
	body, err := json.Marshal(fields(r))
	return append([]byte(reportKind), bytes.TrimPrefix(body, []byte("{"))...), err
}

// ParseReport returns the report in the body of a probe's answer; nil if there is none.
func ParseReport(body []byte) *Report {
	var r Report
	if !bytes.HasPrefix(body, []byte(reportKind)) || json.Unmarshal(body, &r) != nil || !Plain(r.Cluster) || !Plain(r.UID) {
		return nil
	}
	return &r
}

// Plain reports whether a name can go into a log or onto a terminal.
func Plain(name string) bool {
	return len(name) <= 253 && !slices.ContainsFunc([]byte(name), func(c byte) bool { return c <= ' ' || c > '~' })
}

// RevokedMessage is that of the 401 for a revoked client, in all releases.
const RevokedMessage = "an operator has revoked the client, or the credential that it presents"

// IsRevocation reports whether an answer is a host's 401 for a client or a credential that an
// operator or a certificate authority has revoked. A credential that is expired or unknown is not.
func IsRevocation(code int, body []byte) bool { return isRevocation(code, body, true) }

// IsRevocation is [IsRevocation] for an upstream's answer to a client's request. An admission
// webhook can set a cause, so that counts only from a known host. A host of an earlier release is
// known by its message alone, before which an API server would put the webhook's name.
func (u *Upstreams) IsRevocation(id string, code int, body []byte) bool {
	return isRevocation(code, body, u.Is(id))
}

func isRevocation(code int, body []byte, byCause bool) bool {
	if code != http.StatusUnauthorized {
		return false
	}
	message, causes := parseStatus(body)
	return message == RevokedMessage || byCause && (slices.Contains(causes, cause{"revoked"}) || slices.Contains(causes, cause{"revoked_certificate"}))
}

// StreamHeader, in a GET of [Path], has the request target of a stream that the host has ended. If
// the client may not open that stream now, the host answers 403 with DeniedCause and DeniedMessage.
const (
	StreamHeader  = "Kuberelay-Stream"
	DeniedCause   = "Stream"
	DeniedMessage = "the client's grants no longer allow the stream"
)

// IsDenial reports whether that is a host's answer. A host of an earlier release may refuse [Path]
// itself, with another cause.
func IsDenial(code int, body []byte) bool {
	_, causes := parseStatus(body)
	return code == http.StatusForbidden && slices.Contains(causes, cause{DeniedCause})
}

// RefusedCredentialCause is the cause of a host's 502 for a request that the API server has not
// processed, because it refuses the host's credential.
const RefusedCredentialCause = "UpstreamCredential"

// IsRefusedCredential reports whether a host's own answer is that 502.
func IsRefusedCredential(code int, body []byte) bool {
	_, causes := parseStatus(body)
	return code == http.StatusBadGateway && slices.Contains(causes, cause{RefusedCredentialCause})
}

type cause struct{ Reason string }

// parseStatus reads a Kubernetes Status. Anything else has no message and no causes.
func parseStatus(body []byte) (message string, causes []cause) {
	var status struct {
		Message string
		Details struct{ Causes []cause }
	}
	if json.Unmarshal(body, &status) != nil {
		return "", nil
	}
	return status.Message, status.Details.Causes
}
