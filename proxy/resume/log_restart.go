package resume

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/proxy/forward"
)

// A log stream does not follow a container restart: it is resumed from the previous instance, as with kubectl
// logs --previous. The client's last lines identify the instance. If the client has no line yet, the pod's
// status does.

var (
	errOtherInstance = errors.New("the log may be that of another container now")
	errRestarted     = errors.New("the container has restarted")
)

// pod has the fields of a core/v1 Pod that tell the instances of its containers apart.
type pod struct {
	Metadata struct{ CreationTimestamp time.Time }
	Status   struct{ ContainerStatuses, InitContainerStatuses, EphemeralContainerStatuses []containerStatus }
}

type containerStatus struct {
	Name             string
	RestartCount     int
	State, LastState struct {
		Running, Terminated *struct{ StartedAt time.Time }
	}
}

// dateOf returns the time of a response by the server's clock, or else by ours.
func dateOf(resp *http.Response) time.Time {
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		return date
	}
	return time.Now()
}

// checkInstance verifies that the response comes from the container instance that the client began to follow.
// It is needed only while the client has no line. After errRestarted, the next query asks for the previous
// instance.
func (l *followedLog) checkInstance() error {
	if !l.Unmarked() {
		return nil
	}
	var p pod
	found, err := l.source.Pod(&p, forward.ResumeTimeout)
	if err != nil {
		return err
	}
	previous, known := p.instanceAt(l.began, l.container)
	switch {
	case !found || !known:
		return errOtherInstance
	case previous == l.Previous():
		return nil
	case previous && l.TryPrevious():
		return errRestarted
	}
	return errOtherInstance
}

// instanceAt finds the instance of the named container that was current at the given time. previous is true
// if its log now needs previous=true, and known is false if the kubelet no longer serves it.
func (p *pod) instanceAt(at time.Time, name string) (previous, known bool) {
	c, found := p.container(name)
	if !found || p.Metadata.CreationTimestamp.After(at) {
		return false, false
	}
	current := c.State.Running
	last := c.LastState.Terminated
	if current == nil {
		current = c.State.Terminated
	}
	currentHadStarted := current != nil && !current.StartedAt.After(at)
	if c.RestartCount == 0 || currentHadStarted {
		return false, true
	}
	// While a container waits for its next start, its last instance is served as the current one.
	return current != nil, last != nil && !last.StartedAt.After(at)
}

// container returns the status of the named container. An empty name means the first container.
func (p *pod) container(name string) (_ containerStatus, found bool) {
	for _, c := range slices.Concat(p.Status.ContainerStatuses, p.Status.InitContainerStatuses, p.Status.EphemeralContainerStatuses) {
		if name == "" || c.Name == name {
			return c, true
		}
	}
	return containerStatus{}, false
}
