package portforward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
)

var errNoPod = errors.New("no pod is ready")

// pod has the fields of a core/v1 Pod that matter here.
type pod struct {
	Metadata struct {
		Name, UID         string
		Labels            labels.Set
		CreationTimestamp string // RFC 3339 in UTC, which sorts as text
		DeletionTimestamp string
	}
	Spec struct {
		Containers, InitContainers []struct{ Ports []declaredPort }
	}
	Status struct {
		Phase      string
		Conditions []condition
	}
}

type condition struct{ Type, Status string }

// declaredPort is a port of a container or of a service.
type declaredPort struct {
	Name, Protocol      string
	ContainerPort, Port int
	TargetPort          intstr.IntOrString
}

func (d declaredPort) number() int { return max(d.ContainerPort, d.Port) }

// owner has the fields of a service or a workload that matter here.
type owner struct {
	Spec struct {
		Selector  json.RawMessage
		ClusterIP string
		Ports     []declaredPort
	}
}

func (p *pod) ready() bool {
	return p.Status.Phase == "Running" && p.Metadata.DeletionTimestamp == "" &&
		slices.Contains(p.Status.Conditions, condition{"Ready", "True"})
}

func (p *pod) ports() (all []declaredPort) {
	for _, c := range slices.Concat(p.Spec.Containers, p.Spec.InitContainers) {
		all = append(all, c.Ports...)
	}
	return all
}

// A destination is the pod that a target leads to.
type destination struct {
	pod, uid string
	// For each of the target's ports: its number at the target, and in the pod. They differ
	// only for a service.
	numbers, podPorts []int
}

// lookup finds the target's destination. It stays with the current pod while that is fit.
// Its requests are among those of kubectl port-forward, so that the same rights suffice.
func (a *api) lookup(ctx context.Context, t Target, current string) (*destination, error) {
	var o owner
	if t.kind != nil && t.kind != pods {
		if err := a.get(ctx, a.url(t.kind, t.name), &o); err != nil {
			return nil, err
		}
	}
	var servicePorts []declaredPort
	if t.kind == services { // before the pod, so that a wrong port is not waited for
		for _, want := range t.ports {
			found, err := findPort(o.Spec.Ports, want, "Service", t.name)
			if err != nil {
				return nil, err
			}
			servicePorts = append(servicePorts, found)
		}
	}
	p, err := a.findPod(ctx, t, &o, current)
	if err != nil {
		return nil, err
	}
	d := &destination{pod: p.Metadata.Name, uid: p.Metadata.UID}
	for i, want := range t.ports {
		if t.kind == services {
			want = targetPort(servicePorts[i], o.Spec.ClusterIP == "None")
		}
		found, err := findPort(p.ports(), want, "Pod", d.pod)
		if err != nil {
			return nil, err
		}
		d.podPorts = append(d.podPorts, found.number())
		if t.kind == services {
			found = servicePorts[i]
		}
		d.numbers = append(d.numbers, found.number())
	}
	return d, nil
}

// targetPort is the pod's port behind a service's. Like kubectl, it ignores the targetPort of
// a headless service, whose clients connect to the pods directly.
func targetPort(d declaredPort, headless bool) port {
	if headless || d.TargetPort == (intstr.IntOrString{}) {
		return port{number: d.Port}
	}
	return port{number: int(d.TargetPort.IntVal), name: d.TargetPort.StrVal}
}

// findPort returns the TCP port with the wanted name or number. A pod need not declare the
// numbers that it listens on.
func findPort(declared []declaredPort, want port, kind, name string) (declaredPort, error) {
	var other *declaredPort
	for _, d := range declared {
		if want.name != "" && d.Name != want.name || want.name == "" && d.number() != want.number {
			continue
		}
		if d.Protocol == "TCP" || d.Protocol == "" {
			return d, nil
		}
		other = &d
	}
	switch {
	case other != nil:
		return *other, fmt.Errorf("%s protocol is not supported for %d", other.Protocol, other.number())
	case want.name != "":
		return declaredPort{}, fmt.Errorf("%s '%s' does not have a named port '%s'", kind, name, want.name)
	case kind == "Service":
		return declaredPort{}, fmt.Errorf("%s %s does not have a service port %d", kind, name, want.number)
	}
	return declaredPort{ContainerPort: want.number}, nil
}

func (a *api) findPod(ctx context.Context, t Target, o *owner, current string) (*pod, error) {
	if t.kind == pods {
		return a.namedPod(ctx, t.name)
	}
	selector, err := selectorOf(t, o)
	if err != nil {
		return nil, err
	}
	if current != "" { // spares the list of a large workload
		var p pod
		err := a.get(ctx, a.url(pods, current), &p)
		if err == nil && p.ready() && selector.Matches(p.Metadata.Labels) {
			return &p, nil
		}
		if err != nil && !hasCode(err, http.StatusNotFound) {
			return nil, err
		}
	}
	u := a.url(pods)
	u.RawQuery = url.Values{"labelSelector": {selector.String()}}.Encode()
	var list struct{ Items []*pod }
	if err := a.get(ctx, u, &list); err != nil {
		return nil, err
	}
	var newest *pod // in a rollout, the older pods go next
	for _, p := range list.Items {
		if p != nil && p.ready() && (newest == nil || p.Metadata.CreationTimestamp > newest.Metadata.CreationTimestamp) {
			newest = p
		}
	}
	if newest == nil {
		return nil, fmt.Errorf("%w (of %d with the labels %s)", errNoPod, len(list.Items), printable(selector.String()))
	}
	return newest, nil
}

// namedPod does not ask for readiness: people forward to a pod to learn why it is not ready.
func (a *api) namedPod(ctx context.Context, name string) (*pod, error) {
	var p pod
	if err := a.get(ctx, a.url(pods, name), &p); err != nil {
		return nil, err
	}
	if p.Metadata.DeletionTimestamp != "" {
		p.Status.Phase = "Terminating"
	}
	if p.Status.Phase != "Running" {
		return nil, fmt.Errorf("unable to forward port because pod is not running. Current status=%s", p.Status.Phase)
	}
	return &p, nil
}

func selectorOf(t Target, o *owner) (labels.Selector, error) {
	if t.kind == nil {
		return t.selector, nil
	}
	var s metav1.LabelSelector
	var into any = &s
	if t.kind.api == pods.api { // the core group's selectors are plain maps
		into = &s.MatchLabels
	}
	if json.Unmarshal(o.Spec.Selector, into) != nil || len(s.MatchLabels)+len(s.MatchExpressions) == 0 {
		return nil, fmt.Errorf("%s is defined without a selector: forward to one of its pods", t)
	}
	return metav1.LabelSelectorAsSelector(&s)
}
