// Package cause names why an upstream or a credential does not work, and has the one table that leads from each cause
// to its severity, text and remedy. The status, its page, doctor, the log and kuberelay's own errors all use it.
package cause

import "slices"

// Cause is the value of the field cause in the status API, so it must not change. A status from a later release may
// have values that this one does not know.
type Cause string

// None means that nothing is wrong.
const None Cause = ""

// The upstream has sent no response.
const (
	Unprobed       Cause = "unprobed"
	Unresolved     Cause = "unresolved"
	ClosedPort     Cause = "closed-port"
	NoRoute        Cause = "no-route"
	ConnectTimeout Cause = "connect-timeout"
	Timeout        Cause = "timeout"
	Reset          Cause = "reset"
	EgressProxy    Cause = "egress-proxy"
	LocalFailure   Cause = "local-failure"
	// EgressProxyCertificate is about the certificate of an https egress proxy.
	EgressProxyCertificate Cause = "egress-proxy-certificate"
	// Private replaces these for an address that the cluster lists, but that only its load balancer can reach.
	Private Cause = "private"
)

// TLS has failed.
const (
	NotTLS             Cause = "not-tls"
	Protocol           Cause = "protocol"
	ExpectsTLS         Cause = "expects-tls"
	CertificateExpired Cause = "certificate-expired"
	CertificateName    Cause = "certificate-name"
	CertificateCA      Cause = "certificate-ca"

	CertificateNotYetValid Cause = "certificate-not-yet-valid"
	CertificateCAExpired   Cause = "certificate-ca-expired"
	// CertificateDue is only a finding of doctor: the certificate still works.
	CertificateDue Cause = "certificate-due"
)

// The API server responds, but cannot serve.
const (
	NotReady      Cause = "not-ready"
	Etcd          Cause = "etcd"
	KMS           Cause = "kms"
	Hanging       Cause = "hanging"
	Starting      Cause = "starting"
	ShuttingDown  Cause = "shutting-down"
	FailsRequests Cause = "fails-requests"
)

// The upstream does not accept the kubeconfig's credential.
const (
	Unauthorized Cause = "unauthorized"
	// ClientCertificate is a TLS alert about the client certificate, or about its absence.
	ClientCertificate Cause = "client-certificate"
	// UnauthorizedHere replaces Unauthorized if another API server accepts the credential.
	UnauthorizedHere Cause = "unauthorized-here"
	// ProbedAnonymously replaces Unauthorized if the server passes health checks without the credential.
	ProbedAnonymously Cause = "probed-anonymously"
	NoCredential      Cause = "no-credential"
	Forbidden         Cause = "forbidden"
	Revoked           Cause = "revoked"
	NoGrant           Cause = "no-grant"
)

// The upstream has not passed the cluster identity check.
const (
	OtherCluster   Cause = "other-cluster"
	Loop           Cause = "loop"
	Mislisted      Cause = "mislisted"
	AwaitsPrimary  Cause = "awaits-primary"
	PrimaryNoGrant Cause = "primary-no-grant"
	Unverified     Cause = "unverified"
	// OtherPriorityLevel stands in for OtherCluster if the UID of kube-system cannot be read. It is less certain.
	OtherPriorityLevel Cause = "other-priority-level"
)

// The upstream is a kuberelay host, and reports a problem.
const (
	HostStopping          Cause = "host-stopping"
	HostStarting          Cause = "host-starting"
	HostDrained           Cause = "host-drained"
	HostRemoved           Cause = "host-removed"
	HostCutOff            Cause = "host-cut-off"
	HostDegraded          Cause = "host-degraded"
	HostNoAudit           Cause = "host-no-audit"
	HostUnidentified      Cause = "host-unidentified"
	HostProbeCredential   Cause = "host-probe-credential"
	HostRefusedCredential Cause = "host-refused-credential"
	HostNoCredential      Cause = "host-no-credential"
	HostNotReady          Cause = "host-not-ready"
)

// A credential does not work. That of a cluster's kubeconfig is a "probe credential" if no client uses it.
const (
	CredentialRefused     Cause = "credential-refused"
	CredentialUnreadable  Cause = "credential-unreadable"
	CredentialNotFetched  Cause = "credential-not-fetched"
	CredentialNotRenewed  Cause = "credential-not-renewed"
	CredentialDisputed    Cause = "credential-disputed"
	MissingRoles          Cause = "missing-roles"
	ImpersonationIgnored  Cause = "impersonation-ignored"
	KubeconfigUnavailable Cause = "kubeconfig-unavailable"
	KubeconfigUntried     Cause = "kubeconfig-untried"
	KubeconfigExpired     Cause = "kubeconfig-expired"

	ProbeCredentialRefused     Cause = "probe-credential-refused"
	ProbeCredentialNeeded      Cause = "probe-credential-needed"
	ProbeCredentialUnavailable Cause = "probe-credential-unavailable"
)

// A cluster has fewer upstreams than it should.
const (
	LostUpstream    Cause = "lost-upstream"
	OnlyKnownServer Cause = "only-known-server"
)

// Severity says what a cause means for the clients that depend on the upstream or credential.
type Severity uint8

const (
	// Error means that their requests fail. It is the severity of an unknown cause.
	Error Severity = iota
	// Warning means that somebody should act, but an upstream still serves requests.
	Warning
	// Normal needs no action.
	Normal
)

// Severity returns the cause's severity.
func (c Cause) Severity() Severity { return table[c].severity }

// Serves reports whether an upstream with this cause would serve requests if all others failed.
func (c Cause) Serves() bool { return c == None || c.Severity() == Warning }

// Unanswered reports whether nothing has come back from the upstream.
func (c Cause) Unanswered() bool { return table[c].unanswered }

// Text describes the cause. It is empty if only the error itself has the details, such as a certificate's names.
func (c Cause) Text() string { return table[c].text }

// Reader describes who reads a remedy.
type Reader struct {
	// Operator is true for kuberelay serve, and false for a user's own command, such as kuberelay proxy.
	Operator bool
	// ViaHosts is true if the upstreams are kuberelay hosts, which the reader can only ask about.
	ViaHosts bool
}

// Remedy says what the reader can do, or whom to ask.
func (c Cause) Remedy(r Reader) string {
	entry, known := table[c]
	if !known {
		entry = unknown
	}
	switch {
	case r.ViaHosts && entry.viaHosts != "":
		return entry.viaHosts
	case r.Operator && entry.operator != "":
		return entry.operator
	}
	return entry.remedy
}

// Among returns an upstream's cause, given those of all upstreams of its cluster. If one of them works, a refused
// credential is the fault of the upstream that refuses it.
func (c Cause) Among(all []Cause) Cause {
	if c == Unauthorized && slices.Contains(all, None) {
		return UnauthorizedHere
	}
	return c
}

// Main returns the cause that best explains why none of a cluster's upstreams serves: the first one that comes
// from a response, or else the first. It returns None if there are no causes.
func Main(causes []Cause) Cause {
	for _, c := range causes {
		if !c.Unanswered() && c != AwaitsPrimary {
			return c
		}
	}
	if len(causes) == 0 {
		return None
	}
	return causes[0]
}

// OfLoss returns the cause whose remedy applies to a cluster that is served, but has lost the upstreams with the given
// causes. One that responds has to be repaired, not restored or removed. One behind an egress proxy may be running.
func OfLoss(causes []Cause) Cause {
	if main := Main(causes); !main.Serves() && !main.Unanswered() || main == EgressProxy {
		return main
	}
	return LostUpstream
}
