package diagnosis

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
	"github.com/kuberelay/kuberelay/internal/recording"
)

// A process of v0.12.0 or earlier has some causes only as text. This is the only file that parses text, and it
// leaves alone whatever has a typed cause.

// unrecognized is the cause of a text that this file does not know. It is not in the table, so the text is shown
// with a general remedy.
const unrecognized = "unrecognized"

// withCauses returns s with the fields that an earlier release does not set. It does not modify s.
func withCauses(s admin.Status) admin.Status {
	s.Clusters = slices.Clone(s.Clusters)
	for i := range s.Clusters {
		c := clusterWithCauses(s.Clusters[i])
		c.Outage = cmp.Or(c.Outage, Outage(c, nil, Clients{})) // up to v0.14.0
		s.Clusters[i] = c
	}
	s.Credentials = slices.Clone(s.Credentials)
	for i, c := range s.Credentials {
		if c.Cause == "" && c.Error != "" {
			s.Credentials[i].Cause = string(credentialCause(c))
		}
	}
	s.Issuers = slices.Clone(s.Issuers)
	for i, issuer := range s.Issuers {
		if issuer.Cause == "" && strings.Contains(issuer.Error, "x509:") {
			s.Issuers[i].Cause = oidcclient.CauseCertificate
		}
	}
	if r := s.Recording; r != nil && r.Cause == "" && containsAny(r.Error, "no space", "quota exceeded") {
		s.Recording = new(*r)
		s.Recording.Cause = recording.CauseSpace
	}
	return s
}

func clusterWithCauses(c admin.ClusterStatus) admin.ClusterStatus {
	c.Upstreams = slices.Clone(c.Upstreams)
	for i, u := range c.Upstreams {
		if u.Cause == "" && u.State != "READY" {
			c.Upstreams[i].Cause = string(upstreamCause(u))
		}
	}
	if c.HasFailover == nil && c.Failover != "" {
		c.HasFailover = new(strings.HasPrefix(c.Failover, "failover between"))
	}
	if c.FailoverLost == nil && c.Failover != "" { // up to v0.13.0
		c.FailoverLost = new(strings.HasSuffix(c.Failover, "The next failure is an outage"))
	}
	return c
}

// causesWithText are those whose text in the table begins a released reason.
var causesWithText = []cause.Cause{
	cause.ProbedAnonymously, cause.Revoked, cause.AwaitsPrimary, cause.PrimaryNoGrant,
	cause.HostStopping, cause.HostStarting, cause.HostDrained, cause.HostCutOff, cause.HostDegraded, cause.HostNoAudit,
	cause.HostUnidentified, cause.HostRefusedCredential, cause.HostNoCredential, cause.HostNotReady,
}

// phrases are parts of the other released reasons. The first match counts.
var phrases = []struct {
	text  string
	cause cause.Cause
}{
	{"belongs to another cluster", cause.OtherCluster},
	{"refuses the probe's credential", cause.Unauthorized},
	{"certificate", cause.CertificateCA},
	{"connection refused", cause.ClosedPort},
	{"etcd", cause.Etcd},
	{"kms-provider", cause.KMS},
	{" check [", cause.NotReady},
	{" returns HTTP ", cause.NotReady},
	{"responds, but not to", cause.Hanging},
	{"no response", cause.Timeout},
}

func upstreamCause(u admin.UpstreamStatus) cause.Cause {
	unverified := containsAny(u.Reason, cause.AwaitsPrimary.Text(), "the probe has no credential that the server accepts")
	switch {
	case unverified && strings.Contains(u.Reason, "probed without a credential"):
		return cause.NoCredential
	case strings.HasPrefix(u.URL, "http://") && strings.Contains(u.Reason, " returns HTTP 400"):
		return cause.ExpectsTLS
	}
	for _, c := range causesWithText {
		if strings.HasPrefix(u.Reason, c.Text()) {
			return c
		}
	}
	for _, p := range phrases {
		if strings.Contains(u.Reason, p.text) {
			return p.cause
		}
	}
	return unrecognized
}

func credentialCause(c admin.CredentialStatus) cause.Cause {
	switch {
	case c.Refused && strings.Contains(c.Error, cause.MissingRoles.Text()):
		return cause.MissingRoles
	case c.Refused:
		return cause.CredentialRefused
	case strings.Contains(c.Error, cause.CredentialUnreadable.Text()):
		return cause.CredentialUnreadable
	case strings.Contains(c.Error, "ignores impersonation"):
		return cause.ImpersonationIgnored
	case strings.Contains(c.Error, " disagree: "):
		return cause.CredentialDisputed
	}
	return cause.CredentialNotRenewed
}

func containsAny(text string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// IsDue reports whether a certificate is due for renewal. A process of v0.13.0 or earlier gives only its expiry.
func IsDue(c admin.CertificateStatus, now time.Time) bool {
	if c.DueAt.IsZero() {
		return expiry.At(c.ExpiresAt).IsDue(now)
	}
	return now.After(c.DueAt)
}
