package hosts

import (
	"bytes"
	"encoding/json"
	"slices"
)

// Accept is the Accept field of every probe. A host responds to such a GET with a [Report], whatever the path
// and the client's policy. API servers and earlier releases respond as for */*.
const Accept = "application/vnd.kuberelay.report+json, */*"

// GroupsPath serves an APIServiceList that has only what a client needs to resume the watches of custom
// resources: which groups are aggregated.
const GroupsPath = "/kuberelay/v1/apiservices"

// Report is a host's response to a probe: HTTP 200, or 503 if there is a problem.
type Report struct {
	List
	// Cluster is the host's name for the probed cluster; "" if the client has no grant for it.
	Cluster string `json:"cluster,omitempty"`
	// UID is the UID of the cluster's kube-system namespace, if the host knows it.
	UID string `json:"uid,omitempty"`
	// UIDHidden says that the cluster does not let the host read the UID. Earlier releases do not set it.
	UIDHidden bool    `json:"uidHidden,omitempty"`
	Problem   Problem `json:"problem,omitempty"`
	// Latency is the mean of the API servers that get the host's clients. Releases up to v0.11.0 do not set it.
	Latency Latency `json:"latencySeconds,omitempty"`
	// Removed are the URLs of the hosts that operators have removed. It is nil, and not just empty,
	// if the host cannot know of removals: it has no gossip, or runs v0.2.0.
	Removed []string `json:"removed,omitzero"`
}

// NoGrant reports whether the host has no grant for the client, and so says nothing about its cluster. It is false
// for a nil report.
func NoGrant(r *Report) bool { return r != nil && r.Cluster == "" && r.UID == "" && !r.UIDHidden }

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
	NoCredential      Problem = "no-credential"
)

var problems = map[Problem]string{
	Stopping:     "the host is stopping",
	Starting:     "the host has just started, and does not know its peers' revocations yet",
	Drained:      "an operator has drained the host",
	CutOff:       "the host cannot reach the cluster",
	Degraded:     "none of the host's API servers is READY",
	NoAudit:      "the host cannot write its audit log",
	Unidentified: "the host does not know its cluster's UID yet",

	// Package diagnosis recognizes these in the status: see TestHostsAreDiagnosedFromTheirReasons.
	RefusedCredential: "the cluster refuses the credential that the host has for this client",
	NoCredential:      "the host cannot obtain the credential that it uses for this client",
}

// Describe returns the problem as a sentence. A later release may have more problems.
func (p Problem) Describe() string {
	if text, known := problems[p]; known {
		return text
	}
	return "the host is not ready"
}

// reportKind begins every report, so that other responses are not parsed.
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

// ParseReport returns the report in the body of a probe's response; nil if there is none.
func ParseReport(body []byte) *Report {
	var r Report
	if !bytes.HasPrefix(body, []byte(reportKind)) || json.Unmarshal(body, &r) != nil || !Plain(r.Cluster) || !Plain(r.UID) {
		return nil
	}
	return &r
}

// Plain reports whether a name is safe to log or print.
func Plain(name string) bool {
	return len(name) <= 253 && !slices.ContainsFunc([]byte(name), func(c byte) bool { return c <= ' ' || c > '~' })
}
