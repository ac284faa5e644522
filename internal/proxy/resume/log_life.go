package resume

import (
	"errors"
	"net/http"
	"slices"
	"time"
)

// The log of a container that has restarted continues in its previous life, and never in the next
// one. The client's last lines show which life a response belongs to. Without a line, the pod's
// status has to tell.

var (
	errOtherLife = errors.New("the log may be that of another container now")
	errRestarted = errors.New("the container has restarted")
)

// pod has the fields of a core/v1 Pod that tell the lives of its containers apart.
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

// checkLife checks that the accepted response belongs to the life in which a log without lines
// began. After errRestarted, the log's next query asks for that life.
func (l *followedLog) checkLife() error {
	if !l.Unmarked() {
		return nil
	}
	var p pod
	found, err := l.source.Pod(&p)
	if err != nil {
		return err
	}
	previous, known := p.lifeAt(l.began, l.container)
	switch {
	case !found || !known:
		return errOtherLife
	case previous == l.Previous():
		return nil
	case previous && l.TryPrevious():
		return errRestarted
	}
	return errOtherLife
}

// lifeAt reports whether a kubelet serves the life that a container had at a time as the previous
// one. known is false if the kubelet no longer serves that life. An empty name stands for the pod's
// first container.
func (p *pod) lifeAt(at time.Time, name string) (previous, known bool) {
	all := slices.Concat(p.Status.ContainerStatuses, p.Status.InitContainerStatuses, p.Status.EphemeralContainerStatuses)
	i := slices.IndexFunc(all, func(c containerStatus) bool { return name == "" || c.Name == name })
	if i < 0 || p.Metadata.CreationTimestamp.After(at) {
		return false, false
	}
	current, last := all[i].State.Running, all[i].LastState.Terminated
	if current == nil {
		current = all[i].State.Terminated
	}
	if all[i].RestartCount == 0 || current != nil && !current.StartedAt.After(at) {
		return false, true
	}
	// While a container waits for its next start, its last life is served as the current one.
	return current != nil, last != nil && !last.StartedAt.After(at)
}
