package portforward

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
)

// pod has the fields of a core/v1 Pod that matter here. Times are RFC 3339 in UTC, which sorts
// as text.
type pod struct {
	Metadata struct {
		Name, UID                            string
		Labels                               labels.Set
		CreationTimestamp, DeletionTimestamp string
	}
	Spec struct {
		NodeName                   string
		Containers, InitContainers []container
	}
	Status struct {
		Phase                                    string
		Conditions                               []struct{ Type, Status, LastTransitionTime string }
		ContainerStatuses, InitContainerStatuses []struct {
			Name         string
			RestartCount int
		}
	}
}

type container struct {
	Name, RestartPolicy string
	Ports               []declaredPort
}

// noTime sorts after every time.
const noTime = "~"

func (p *pod) running() bool     { return p.Status.Phase == "Running" }
func (p *pod) terminating() bool { return p.Metadata.DeletionTimestamp != "" }
func (p *pod) ready() bool       { return p.readySince() != "" }

// readySince is empty if the pod is not ready.
func (p *pod) readySince() string {
	for _, c := range p.Status.Conditions {
		if c.Type == "Ready" && c.Status == "True" {
			return cmp.Or(c.LastTransitionTime, noTime)
		}
	}
	return ""
}

// restarts returns the highest restart count of the containers, and that of the sidecars.
func (p *pod) restarts() (regular, sidecars int) {
	for _, s := range p.Status.ContainerStatuses {
		regular = max(regular, s.RestartCount)
	}
	for _, s := range p.Status.InitContainerStatuses {
		isSidecar := func(c container) bool { return c.Name == s.Name && c.RestartPolicy == "Always" }
		if slices.ContainsFunc(p.Spec.InitContainers, isSidecar) {
			sidecars = max(sidecars, s.RestartCount)
		}
	}
	return regular, sidecars
}

// kubectlOrder sorts first the pod that kubectl port-forward chooses. It is the reverse of
// kubectl's podutils.ActivePods, which cannot be imported without k8s.io/api.
func kubectlOrder(a, b *pod) int {
	aRestarts, aSidecarRestarts := a.restarts()
	bRestarts, bSidecarRestarts := b.restarts()
	return cmp.Or(
		trueFirst(a.Spec.NodeName != "", b.Spec.NodeName != ""),
		trueFirst(a.running(), b.running()),
		trueFirst(a.Status.Phase == "Unknown", b.Status.Phase == "Unknown"),
		trueFirst(a.ready(), b.ready()),
		cmp.Compare(cmp.Or(b.Metadata.DeletionTimestamp, noTime), cmp.Or(a.Metadata.DeletionTimestamp, noTime)),
		cmp.Compare(a.readySince(), b.readySince()),
		cmp.Compare(aRestarts, bRestarts),
		cmp.Compare(aSidecarRestarts, bSidecarRestarts),
		cmp.Compare(cmp.Or(a.Metadata.CreationTimestamp, noTime), cmp.Or(b.Metadata.CreationTimestamp, noTime)),
	)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
