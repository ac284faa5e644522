package hosts

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	"github.com/kuberelay/kuberelay/internal/cause"
)

// Accept is the Accept field of every probe. A host responds to such a GET with a [Report], whatever the path
// and the client's policy. API servers respond as for */*.
const Accept = "application/vnd.kuberelay.report+json, */*"

// GroupsPath serves an APIServiceList that has only what a client needs to resume the watches of custom
// resources: which groups are aggregated.
const GroupsPath = "/kuberelay/v1/apiservices"

// Report is a host's response to a probe: HTTP 200, or 503 if there is a problem.
type Report struct {
	List
	// Cluster is the host's name for the probed cluster; "" if the client has no grant for it.
	Cluster string `json:"cluster,omitempty"`
	// Client is the caller's own client at the probed cluster, as CLIENT or CLIENT/PERSON. A host of v0.15.0 does
	// not set it.
	Client string `json:"client,omitempty"`
	// UID is the UID of the cluster's kube-system namespace, if the host knows it.
	UID string `json:"uid,omitempty"`
	// UIDCached says that the host has not read the UID since its start. The cluster may have been rebuilt since.
	UIDCached bool `json:"uidCached,omitempty"`
	// UIDHidden says that the cluster does not let the host read the UID.
	UIDHidden bool    `json:"uidHidden,omitempty"`
	Problem   Problem `json:"problem,omitempty"`
	// Latency is the mean of the API servers that get the host's clients.
	Latency Latency `json:"latencySeconds,omitempty"`
	// Removed are the URLs of the hosts that operators have removed. It is nil, and not just empty,
	// if the host cannot know of removals, because it has no gossip.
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
	Removed      Problem = "removed"
	CutOff       Problem = "cut-off"
	Degraded     Problem = "degraded"
	NoAudit      Problem = "audit"
	Unidentified Problem = "unidentified"

	RefusedCredential Problem = "credential"
	NoCredential      Problem = "no-credential"
	// ProbeCredential means that only the credential of the health checks is refused.
	ProbeCredential Problem = "probe-credential"
)

var problemCauses = map[Problem]cause.Cause{
	"":                cause.None,
	Stopping:          cause.HostStopping,
	Starting:          cause.HostStarting,
	Drained:           cause.HostDrained,
	Removed:           cause.HostRemoved,
	CutOff:            cause.HostCutOff,
	Degraded:          cause.HostDegraded,
	NoAudit:           cause.HostNoAudit,
	Unidentified:      cause.HostUnidentified,
	RefusedCredential: cause.HostRefusedCredential,
	NoCredential:      cause.HostNoCredential,
	ProbeCredential:   cause.HostProbeCredential,
}

// Cause returns the problem's cause. A later release may have more problems.
func (p Problem) Cause() cause.Cause {
	if c, known := problemCauses[p]; known {
		return c
	}
	return cause.HostNotReady
}

// Describe returns the problem as a sentence.
func (p Problem) Describe() string { return cmp.Or(p.Cause(), cause.HostNotReady).Text() }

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
