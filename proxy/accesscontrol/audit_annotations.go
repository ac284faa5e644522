package accesscontrol

// The keys of the annotations in audit events. The first two are defined by Kubernetes. The
// comments become the list in docs/audit.md: run go generate ./config after a change.
const (
	annotationDecision    = "authorization.k8s.io/decision"   // allow or forbid
	annotationReason      = "authorization.k8s.io/reason"     // the rule that allowed the request, or why it was refused
	annotationClient      = "kuberelay/client"                // the client, or CLIENT/PERSON
	annotationMethod      = "kuberelay/auth-method"           // how the client was authenticated: uid, bearer, certificate or oidc; several are joined by +
	annotationAuthID      = "kuberelay/auth-id"               // the uid, token, certificate or subject that authenticated the client
	annotationListener    = "kuberelay/listener"              // the listener's name
	annotationCluster     = "kuberelay/cluster"               // the cluster's name
	annotationUpstream    = "kuberelay/upstream"              // the API server
	annotationThrough     = "kuberelay/through"               // the peer that relayed the connection to the API server
	annotationCredential  = "kuberelay/credential"            // the name of the grant's credential
	annotationGeneration  = "kuberelay/credential-generation" // a number that grows when the credential is renewed
	annotationUnavailable = "kuberelay/credential-error"      // why the credential is unavailable
	annotationAttempts    = "kuberelay/attempts"              // how often the request was sent, including the checks at a followed log's end
	annotationUpgrade     = "kuberelay/upgrade-protocol"      // the protocol that an upgrade asks for
	annotationResumed     = "kuberelay/resumed"               // the earlier API servers of a resumed stream
	annotationSharedWatch = "kuberelay/shared-watch"          // the auditID of the last shared watch that it read from. The API server logs that ID, with the first client's User-Agent
	annotationBytes       = "kuberelay/bytes-out"             // the bytes sent to the client, including the frames of an upgrade
	annotationCloseReason = "kuberelay/close-reason"          // what ended the request: see [Events](#events)
	annotationCause       = "kuberelay/cause"                 // why kuberelay itself responded to a request that the policy had allowed at first
	annotationRevocations = "kuberelay/revocations"           // the revoked names that refused or ended the request, separated by commas
	annotationRequests    = "kuberelay/requests"              // how many [refused requests](#repeated-refusals) of one second share this event
)

// Annotations of an upgrade.
const (
	annotationBytesIn  = "kuberelay/bytes-in"         // the bytes from the client of an upgrade, including its frames
	annotationDuration = "kuberelay/duration-seconds" // how long an upgrade lasted
	annotationPorts    = "kuberelay/ports"            // the ports of a port-forward; ? if there may have been more
	annotationCommand  = "kuberelay/command"          // the command line of an exec as a JSON array, cut after 4 KiB
	annotationExitCode = "kuberelay/exit-code"        // the exit code of a recorded exec
)

// Annotations of a request that starts containers.
const (
	annotationPod        = "kuberelay/pod"        // the pod in which kubectl debug starts a container
	annotationContainers = "kuberelay/containers" // the name, image, command and arguments of the containers that the request starts, as a JSON array with the last one first, cut after 4 KiB; ? if the body cannot be read
)

// Annotations of a request for a grant.
const (
	annotationGrant        = "kuberelay/grant"         // the policy of an access request
	annotationGrantFor     = "kuberelay/grant-for"     // for how long it is requested
	annotationGrantReason  = "kuberelay/grant-reason"  // the requester's reason
	annotationGrantRequest = "kuberelay/grant-request" // the request's ID
	annotationOperation    = "kuberelay/operation"     // an operator's or approver's command. Its arguments and results are in kuberelay/operation-NAME
)
