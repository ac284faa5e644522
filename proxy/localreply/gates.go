package localreply

import (
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// Each refusal in this file states its cause, what was requested, and the safest remedy. Before the client is
// authenticated, a refusal quotes only the request, never the configuration.

// maxQuoted is how many bytes of a request's path or host a message repeats.
const maxQuoted = 200

// Host is for a request to a host name that a shared listener does not have.
func Host(r *http.Request) Status {
	return Status{
		Code: http.StatusMisdirectedRequest, Reason: "MisdirectedRequest", Cause: "Host",
		Message: fmt.Sprintf("this listener does not accept the request's host name %q; use the URL that kuberelay's operator gave you, "+
			"or ask for the name to be added to the listener's hosts", message.Cut(r.Host, maxQuoted)),
	}
}

// Loop is for a request or a probe that this kuberelay has already sent to the same cluster.
// Forwarding it again would never end.
func Loop() Status {
	return Status{
		Code: http.StatusLoopDetected, Reason: metav1.StatusReasonInternalError,
		Cause: "Loop", Message: hosts.LoopMessage,
	}
}

// CauseHostRemoved is the cause of [HostRemoved].
const CauseHostRemoved metav1.CauseType = "HostRemoved"

// HostRemoved is for every request to a host that an operator has removed. It has no Retry-After, because kubectl
// would ask the same host ten times before it shows the message.
func HostRemoved() Status {
	return Status{
		Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable, Cause: CauseHostRemoved,
		Message: "this host was removed from the installation: use another host, or ask kuberelay's operator for a new kubeconfig",
	}
}

// Cluster is for a client without a grant for a cluster. It is the same if the cluster does not
// exist. onRequest says which grant the client could request, and is empty if there is none.
func Cluster(onRequest string) Status {
	if onRequest == "" {
		onRequest = "; check the server's URL in the kubeconfig, or ask kuberelay's operator for a grant"
	}
	return Forbidden("Cluster", "the client may not use this cluster, or the cluster does not exist"+onRequest)
}

// NoCluster is for a path without /clusters/NAME at a listener that has no cluster of its own. It is
// not a 404, which a client that deletes an object would take for success.
func NoCluster() Status {
	return Forbidden("Cluster", "the path names no cluster: this listener serves only paths that begin with /clusters/NAME, as the server's URL in the kubeconfig should; "+
		"kubectl proxy keeps that part only with --append-server-path, and kubectl --raw up to 1.33 needs it in its argument; "+
		"or ask kuberelay's operator to set the listener's field cluster")
}

// Policy is for a request that no policy allows. onRequest is as for [Cluster].
func Policy(d policy.Decision, r *policy.Request, onRequest string) Status {
	reason, hint := d.Explain()
	reason += hint
	switch {
	case onRequest != "":
		reason += onRequest
	case r.Info.Path == "/version/", r.Info.Path == "/healthz": // a policy that serves kubectl may lack these
		reason += "; ask kuberelay's operator to add that path to the policy's nonResourceURLs"
	case !r.Info.IsResourceRequest && isDiscovery(r.Info.Path):
		reason += "; kubectl and Helm need it: ask kuberelay's operator to add the rule " + message.ClientPathsRule
	case hint == "":
		reason += "; kubectl auth can-i --list shows what is allowed"
	}
	return Forbidden("Policy", reason)
}

// Impersonation is for a client that may not impersonate the requested user or group. If the policy comes
// from flags of kuberelay run, flags names them, and the message does not refer to an operator.
func Impersonation(err error, flags string) Status {
	if flags != "" {
		return Forbidden("Impersonation",
			err.Error()+" under "+flags+"; leave out --as and its related flags, or give them to kuberelay run itself")
	}
	return Forbidden("Impersonation",
		err.Error()+"; leave out --as and its related flags, or ask kuberelay's operator about allowImpersonation")
}

// UnsupportedImpersonation is for Impersonate-* headers that no setting allows, such as a UID.
func UnsupportedImpersonation(err error, underRun bool) Status {
	advice := "; name one user with --as, and leave out --as-uid and --as-user-extra"
	if underRun {
		advice += ", or give these flags to kuberelay run itself"
	}
	return Forbidden("Impersonation", err.Error()+advice)
}

// CrossSite is a single listener's response to a request that a page of another site has caused.
func CrossSite(r *http.Request) Status {
	advice := "serve the page from this proxy with --www, or let the page's own server forward its requests"
	if r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Mode") == "navigate" {
		advice = "if you trust the link, copy its address into the address bar, and open it from there"
	}
	return Forbidden("CrossSite", "the request comes from a page of another site (its Origin or Sec-Fetch-Site header says so), "+
		"and would act with your credential; "+advice)
}

// Filter is for a request that breaks a rule of kubectl proxy's filter. See [ToTerminal].
func Filter(r *http.Request, rule filter.Rule) Status {
	what := "path " + r.URL.Path
	setting := "--reject-paths and --accept-paths"
	switch rule {
	case filter.Method:
		what = "method " + r.Method
		setting = "--reject-methods"
	case filter.Host:
		what = "host name " + r.Host
		setting = "--accept-hosts"
	case filter.Path:
	}
	return Forbidden("Filter", fmt.Sprintf("the proxy's filter refuses the %s; use a kubeconfig that does not lead through the proxy, "+
		"or allow just this in the proxy's %s (in a configuration file: the listener's filter)",
		message.Cut(message.OneLine(what), maxQuoted), setting))
}

// OutsidePrefix is for a path that a single listener does not serve. See [ToTerminal]. The prefix
// may be a secret, and is not named.
func OutsidePrefix(r *http.Request) Status {
	return Status{
		Code: http.StatusNotFound, Reason: metav1.StatusReasonNotFound, Cause: "Prefix",
		Message: fmt.Sprintf("the path %q is outside the proxy's --api-prefix; add that prefix to the server's URL",
			message.Cut(r.URL.Path, maxQuoted)),
	}
}
