package cause

// entry is a row of the table. A remedy is shown once for all upstreams that share it, so it has to fit any number.
type entry struct {
	severity   Severity
	unanswered bool
	// text is an upstream's reason in the status.
	text string

	remedy   string
	operator string // replaces remedy under kuberelay serve; may be empty
	viaHosts string // replaces both for a kuberelay host; may be empty
}

// Remedies that several causes share.
const (
	askAboutHost     = "ask kuberelay's operator to check each affected host"
	askAboutGrants   = "ask kuberelay's operator to give all hosts the same clients and grants"
	askAboutToken    = "ask kuberelay's operator to repair the hosts' credential"
	askForKubeconfig = "ask kuberelay's operator for a new kubeconfig, or if it has a token from a login, log in again"
	followHostReason = "if the host says that your ID token has expired, log in again; " +
		"otherwise show its reason to kuberelay's operator, who can also issue a new kubeconfig"
	seeServerLog    = "see the log of each affected API server"
	waitForIt       = "wait: kuberelay uses a server again once it is ready"
	compareServers  = "compare the API servers' authentication flags, service account keys, client CAs and clocks"
	renewKubeconfig = "renew the credential in the cluster's kubeconfig, or log in again"
	renewAsOperator = "renew the credential: replace its file, or if init wrote it, run kuberelay renew --kubeconfig=KUBECONFIG " +
		"with a cluster administrator's kubeconfig, on the host with the CA key"
	repairKubeconfig = "renew the credential in the cluster's kubeconfig, or repair its exec plugin; kuberelay doctor shows the error"
	logInAgain       = "log in again, or repair the kubeconfig's user, and then send a request; its 503 has the details"
	repairCredential = "restore its file, or repair its exec plugin or the credential that requests it; kuberelay doctor shows the error"
)

// UnlessServersDisagree follows the remedy for a refused credential that has not been tried at all API servers.
const UnlessServersDisagree = ". Only if some requests with it succeed, " + compareServers

// UntilOthersAreProbed is the remedy for a refused credential while other API servers may still accept it.
const UntilOthersAreProbed = "kuberelay status shows what to do, once all API servers have been probed with the credential"

// unknown is the row of a cause from a later release.
var unknown = entry{remedy: "check each affected server: kuberelay keeps probing", viaHosts: askAboutHost}

var table = map[Cause]entry{
	None: {severity: Normal},

	Unprobed:   {unanswered: true, remedy: "wait for the first health check"},
	Unresolved: {unanswered: true, remedy: "check this host's network and VPN, and then the name and the resolver (/etc/resolv.conf, resolvectl)"},
	ClosedPort: {
		unanswered: true,
		remedy:     "check each affected server: nothing listens there, so is the process running, and is the port correct?",
		viaHosts:   askAboutHost + ": nothing listens there",
	},
	NoRoute: {unanswered: true, remedy: "this host has no route there: check its routes, VPN and firewall"},
	ConnectTimeout: {
		unanswered: true,
		remedy:     "no packets come back: is each affected machine up, and does a firewall block this host?",
		viaHosts:   "no packets come back: check your network and VPN, and then " + askAboutHost,
	},
	Timeout: {
		unanswered: true,
		remedy: "check etcd, and each affected server: it may be frozen or overloaded, " +
			"or something in between drops large packets (MTU)",
		viaHosts: askAboutHost + ": it accepts connections but does not respond",
	},
	Reset: {unanswered: true, remedy: seeServerLog + ", and check any load balancer in front of it", viaHosts: askAboutHost},
	EgressProxy: {
		unanswered: true,
		remedy: "check the egress proxy in proxy-url or HTTPS_PROXY, and that each affected server is running: the proxy's log says what fails. " +
			"To reach a server directly, delete proxy-url, or if the kubeconfig has none, add the server to NO_PROXY",
	},
	EgressProxyCertificate: {
		unanswered: true,
		remedy:     "check the name in the egress proxy's URL, and add the proxy's CA to the kubeconfig's certificate-authority",
	},
	LocalFailure: {unanswered: true, remedy: "check this host's limits on open files and ports"},
	Private:      {severity: Normal, unanswered: true, text: "not used, which is normal behind a load balancer"},

	NotTLS:     {remedy: "check each affected server's URL: is it an API server's port, and https?", viaHosts: "check the port in each affected host's URL"},
	Protocol:   {remedy: "check each affected server's URL, and the TLS settings of anything in front of it", viaHosts: askAboutHost},
	ExpectsTLS: {remedy: "if a server's port expects TLS, write its URL with https:// instead of http://"},
	CertificateExpired: {
		remedy:   "renew it on each affected server (kubeadm certs renew all), and check both clocks",
		viaHosts: "check your clock, and then ask kuberelay's operator to renew each affected host's certificate",
	},
	CertificateDue: {
		severity: Warning, remedy: "renew it: kubeadm certs renew all, or the usual way for this cluster",
		viaHosts: "ask kuberelay's operator to renew each affected host's certificate",
	},
	CertificateNotYetValid: {remedy: "check this host's clock, and that of the machine that issued the certificate"},
	CertificateCAExpired: {
		remedy:   "check this host's clock. Otherwise the cluster needs a new CA, and the kubeconfig its certificate",
		viaHosts: "check your clock, and then ask kuberelay's operator for a kubeconfig with the hosts' current CA",
	},
	CertificateName: {remedy: "set tls-server-name in the kubeconfig to a name that the certificate has, or add the missing name to it"},
	CertificateCA: {
		remedy:   "check the kubeconfig's server and certificate-authority: is it a server of this cluster? That CA must have signed the servers' certificates",
		viaHosts: "ask kuberelay's operator for a kubeconfig with the hosts' current CA",
	},

	NotReady:      {remedy: seeServerLog, viaHosts: askAboutHost},
	Etcd:          {remedy: seeServerLog + ", and check etcd", viaHosts: askAboutHost},
	KMS:           {remedy: seeServerLog + ", and check its KMS plugin", viaHosts: askAboutHost},
	Hanging:       {remedy: "check etcd, and the load on the API servers", viaHosts: askAboutHost},
	Starting:      {remedy: waitForIt},
	ShuttingDown:  {remedy: waitForIt},
	FailsRequests: {remedy: "see the log of each affected server, and compare its flags and files with those of the others", viaHosts: askAboutHost},

	Unauthorized: {
		remedy: renewKubeconfig, operator: renewAsOperator,
		viaHosts: followHostReason,
	},
	ClientCertificate: {remedy: "give the kubeconfig a client certificate that the cluster accepts: compare its CA and expiry"},
	UnauthorizedHere:  {remedy: "another server accepts the credential: " + compareServers, viaHosts: askAboutHost},
	ProbedAnonymously: {
		severity: Warning, text: "API server refuses the probe's credential; health checks continue without it",
		remedy: renewAsOperator,
	},
	NoCredential: {remedy: repairKubeconfig},
	Forbidden: {
		text:   "a gateway forbids every request with an error page of its own, so it does not accept the credential",
		remedy: renewKubeconfig + "; otherwise ask the gateway's operator for access",
	},
	Revoked: {
		text:   "an operator has revoked the client, or the credential that it presents",
		remedy: "ask kuberelay's operator to lift the revocation, or for a new credential",
	},
	NoGrant: {remedy: askAboutGrants},

	OtherCluster: {
		remedy:   "remove each affected server where you have named it, or check whether its address was reassigned; after a rebuild of the cluster, restart kuberelay",
		viaHosts: "ask kuberelay's operator why a host serves another cluster; after a rebuild of the cluster, restart kuberelay",
	},
	OtherPriorityLevel: {
		text: "seems to belong to another cluster: it names a priority level that this one has never named",
		remedy: "check whether the address was reassigned; if it is the right server, as after a rebuild of the cluster, " +
			"restart kuberelay with it as the kubeconfig's server",
	},
	Loop:      {remedy: "use a kubeconfig that points to the cluster, and not to this kuberelay"},
	Mislisted: {remedy: "check whether the address was reassigned", viaHosts: askAboutHost},
	AwaitsPrimary: {
		text:   "not used until the kubeconfig's server has shown which cluster this is",
		remedy: "check the kubeconfig's server",
	},
	PrimaryNoGrant: {
		text:   "not used while the kubeconfig's server responds: that host has no grant for this client, and so names no cluster",
		remedy: askAboutGrants,
	},
	Unverified: {
		remedy:   "check that each affected address is an API server of this cluster, and lets the kubeconfig's user get the namespace kube-system",
		viaHosts: askAboutHost,
	},

	HostStopping: {text: "the host is stopping", remedy: waitForIt},
	HostStarting: {
		severity: Warning, text: "the host has just started, and does not know its peers' revocations yet", remedy: waitForIt,
	},
	HostDrained: {
		severity: Warning, text: "an operator has drained the host",
		remedy: "none is needed here: kuberelay's operator undrains a host after its maintenance",
	},
	HostRemoved:      {text: "an operator has removed the host", remedy: "ask kuberelay's operator for a kubeconfig with the current hosts"},
	HostCutOff:       {text: "the host cannot reach the cluster", remedy: "ask kuberelay's operator to check the cluster, and each affected host's route to it"},
	HostDegraded:     {text: "none of the host's API servers is READY", remedy: "ask kuberelay's operator to check the cluster"},
	HostNoAudit:      {text: "the host cannot write its audit log", remedy: askAboutHost},
	HostUnidentified: {text: "the host does not know its cluster's UID yet", remedy: waitForIt},
	HostProbeCredential: {
		severity: Warning, text: "the cluster refuses the credential of the host's health checks", remedy: askAboutToken,
	},
	HostRefusedCredential: {text: "the cluster refuses the credential that the host has for this client", remedy: askAboutToken},
	HostNoCredential:      {text: "the host cannot obtain the credential that it uses for this client", remedy: askAboutToken},
	HostNotReady:          {text: "the host is not ready", remedy: askAboutHost},

	CredentialRefused: {
		text: "its clients' requests fail", remedy: renewKubeconfig, operator: renewAsOperator,
		viaHosts: followHostReason,
	},
	CredentialUnreadable: {
		severity: Warning, text: "is missing, unreadable or invalid, so its clients get 503",
		remedy: "restore or fix its file, then run kuberelay check",
	},
	CredentialNotFetched: {severity: Warning, text: "the last refresh failed, so its clients get 503", remedy: repairCredential},
	CredentialNotRenewed: {severity: Warning, text: "the last refresh failed", remedy: repairCredential},
	CredentialDisputed:   {severity: Warning, remedy: compareServers},
	MissingRoles:         {text: "it may not impersonate its users", remedy: "apply the roles that kuberelay rbac prints"},
	ImpersonationIgnored: {
		severity: Warning, remedy: "give each user a credential of their own: see docs/identity.md#gateways-that-drop-impersonation",
	},
	KubeconfigUnavailable: {text: "requests get 503 until an attempt succeeds", remedy: logInAgain},
	KubeconfigUntried:     {severity: Warning, text: "that was minutes ago, and no request has tried since", remedy: logInAgain},
	KubeconfigExpired: {
		text: "requests fail, unless this host's clock is ahead", remedy: renewKubeconfig, operator: renewAsOperator,
		viaHosts: askForKubeconfig,
	},
	ProbeCredentialRefused: {
		severity: Warning, text: "health checks continue without it", remedy: renewAsOperator,
	},
	ProbeCredentialNeeded: {text: "the API servers cannot be verified without it", remedy: renewAsOperator},
	ProbeCredentialUnavailable: {
		severity: Warning, text: "health checks continue without it", remedy: repairKubeconfig,
	},

	LostUpstream: {
		remedy: "restore the failed API servers. If one is gone for good, remove it where you have named it. " +
			"A discovered one is dropped after 24 hours, or under serve with kuberelay drain",
		viaHosts: "ask kuberelay's operator to restore the failed hosts, or to remove one that is gone for good",
	},
	OnlyKnownServer: {
		text:     "no other API server is known, and the cluster's others are discovered through this one",
		remedy:   "until it is back, name another one: --servers=URL",
		operator: "until it is back, name another one under servers in the configuration",
	},
}
