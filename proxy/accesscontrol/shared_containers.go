package accesscontrol

import (
	"cmp"
	"net/http"
	"slices"

	"k8s.io/apiserver/pkg/endpoints/request"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/kube/writecheck"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// newContainers are the containers that a request starts, as kubectl debug does.
type newContainers struct {
	pod        string
	containers []recording.Container
	unreadable bool
}

// startsContainers reports whether the request adds ephemeral containers, or may create a pod whose
// containers must be recorded. kubectl debug creates pods with --copy-to and for nodes. A client can
// omit the Kubectl-Command header, so every pod counts if the grant records exec sessions.
func (s shared) startsContainers() bool {
	info := podRequest(&s.Caller.Request)
	switch {
	case info == nil || s.Protocol != "":
		return false
	case info.Subresource == "ephemeralcontainers":
		return info.Verb == "patch" || info.Verb == "update"
	}
	createsPod := info.Verb == "create" && info.Subresource == ""
	if !createsPod && !s.appliesPod() {
		return false
	}
	return s.Caller.Grant.Record || s.HTTP.Header.Get("Kubectl-Command") == "kubectl debug"
}

// podRequest returns the API server's reading of a request for pods, also below a gateway's prefix. It returns nil for
// other requests.
func podRequest(r *policy.Request) *request.RequestInfo {
	if isForPods(r.Info) {
		return r.Info
	}
	for _, info := range r.BehindGateway() {
		if isForPods(info) {
			return info
		}
	}
	return nil
}

func isForPods(info *request.RequestInfo) bool { return info.APIGroup == "" && info.Resource == "pods" }

// appliesPod reports whether a request for a pod is a server-side apply of the pod itself.
func (s shared) appliesPod() bool {
	info := podRequest(&s.Caller.Request)
	return info.Subresource == "" && writecheck.IsApply(info.Verb, s.HTTP.Header.Get("Content-Type"))
}

// readContainers reads the containers that the request starts from its body.
func (s shared) readContainers() *forward.Failure {
	if !s.startsContainers() {
		return nil
	}
	if f := s.readObject("the pod's containers have to be recorded"); f != nil {
		return f
	}
	pod, err := recording.ReadPod(s.HTTP.Header.Get("Content-Type"), s.Body.Payload)
	info := podRequest(&s.Caller.Request)
	containers := pod.Spec.EphemeralContainers
	if info.Subresource == "" {
		containers = slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers)
	}
	slices.Reverse(containers) // a debug container is appended, and must not be cut from a long annotation
	s.tunnel.starts = &newContainers{pod: cmp.Or(info.Name, pod.Metadata.Name), containers: containers, unreadable: err != nil}
	return nil
}

// rememberContainers tells the recorder about the containers once the cluster has accepted them.
func (s shared) rememberContainers() {
	n := s.tunnel.starts
	c := s.Caller
	if n == nil || n.unreadable || c.Access.Shells == nil {
		return
	}
	if s.Result.Code >= http.StatusMultipleChoices || s.HTTP.URL.Query().Has("dryRun") {
		return
	}
	if s.appliesPod() && s.Result.Code != http.StatusCreated {
		return // the apply of an existing pod may omit the commands that run in it
	}
	c.Access.Shells.Started(c.Cluster, podRequest(&c.Request).Namespace, n.pod, n.containers)
}

func (n *newContainers) annotations() []audit.Annotation {
	if n.unreadable {
		return []audit.Annotation{{Key: annotationContainers, Value: "?"}}
	}
	return []audit.Annotation{
		{Key: annotationPod, Value: n.pod},
		{Key: annotationContainers, Value: compactJSON(append([]recording.Container{}, n.containers...))},
	}
}
