package portforward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

var errNoPod = errors.New("no pod is ready")

// owner has the fields of a service or a workload that matter here.
type owner struct {
	Spec struct {
		Selector json.RawMessage
		// Of a service:
		ClusterIP                string
		Ports                    []declaredPort
		PublishNotReadyAddresses bool
		// Of a stateful set:
		Replicas int
		Ordinals struct{ Start int }
	}
}

// serving reports whether a pod takes its owner's traffic.
func (o *owner) serving(p *pod) bool {
	return p.running() && !p.terminating() && (p.ready() || o.Spec.PublishNotReadyAddresses)
}

// scaledAway reports whether a stateful set will not create the named pod again. A set without
// replicas has only been stopped.
func (o *owner) scaledAway(name string) bool {
	ordinal, err := strconv.Atoi(name[strings.LastIndex(name, "-")+1:])
	if err != nil {
		return true
	}
	first := o.Spec.Ordinals.Start
	outOfRange := ordinal < first || ordinal >= first+o.Spec.Replicas
	return o.Spec.Replicas > 0 && outOfRange
}

// A destination is the pod that a target leads to.
type destination struct {
	pod, uid string
	serving  bool   // see owner.serving
	remark   string // for the user, if the pod is terminating or not ready
	// For each of the target's ports: its number at the target, and in the pod. They differ
	// only for a service.
	numbers, podPorts []int
}

// lookup finds the target's destination. last is the previous one, or the zero value. If
// waitForReady is set, lookup returns errNoPod rather than change to a pod that is not serving. It sends
// only requests that kubectl port-forward also sends, so that the same permissions suffice.
func (a *api) lookup(ctx context.Context, t Target, last destination, waitForReady bool) (*destination, error) {
	var o owner
	if t.kind != nil && t.kind != pods {
		if err := a.get(ctx, a.url(t.kind, t.name), &o); err != nil {
			return nil, err
		}
	}
	d := &destination{}
	wanted := slices.Clone(t.ports)
	if t.kind == services { // first, so that a wrong port fails without waiting for a pod
		for i, want := range t.ports {
			found, err := o.servicePort(want, t.name)
			if err != nil {
				return nil, err
			}
			d.numbers = append(d.numbers, found.Port)
			wanted[i] = o.targetPort(found)
		}
	}
	p, err := a.findPod(ctx, t, &o, last, waitForReady)
	if err != nil {
		return nil, err
	}
	d.pod = p.Metadata.Name
	d.uid = p.Metadata.UID
	d.serving = o.serving(p)
	if p.terminating() {
		d.remark = ", which is terminating"
	} else if !p.ready() {
		d.remark = ", which is not ready"
	}
	for _, want := range wanted {
		number, err := p.portNumber(want)
		if err == nil && t.kind != services {
			d.numbers = append(d.numbers, number)
			_, err = declaration(number, portsOf(p.Spec.Containers))
		}
		if err != nil {
			return nil, err
		}
		d.podPorts = append(d.podPorts, number)
	}
	return d, nil
}

func (a *api) findPod(ctx context.Context, t Target, o *owner, last destination, waitForReady bool) (*pod, error) {
	if t.kind == pods {
		return a.namedPod(ctx, t.name)
	}
	selector, err := selectorOf(t, o)
	if err != nil {
		return nil, err
	}
	if last.pod != "" { // try the previous pod first, to avoid listing a large workload
		var current pod
		var candidates []*pod
		switch err := a.get(ctx, a.url(pods, last.pod), &current); {
		case err != nil && !hasCode(err, http.StatusNotFound):
			return nil, err
		case err == nil && selector.Matches(current.Metadata.Labels):
			candidates = append(candidates, &current)
		}
		// The members of a stateful set are not interchangeable: db-1 may be a read-only replica.
		pinned := t.kind == statefulSets && !o.scaledAway(last.pod)
		if p := o.choose(candidates, last.uid, waitForReady); p != nil && (pinned || o.serving(p)) {
			return p, nil
		}
		if pinned {
			return nil, fmt.Errorf("%w (staying with %s)", errNoPod, last.pod)
		}
	}
	u := a.url(pods)
	u.RawQuery = url.Values{"labelSelector": {selector.String()}}.Encode()
	var list struct{ Items []*pod }
	if err := a.get(ctx, u, &list); err != nil {
		return nil, err
	}
	candidates := slices.DeleteFunc(list.Items, func(p *pod) bool { return p == nil })
	slices.SortFunc(candidates, kubectlOrder)
	if p := o.choose(candidates, last.uid, waitForReady); p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("%w (of %d with the labels %s)", errNoPod, len(candidates), message.OneLine(selector.String()))
}

// choose returns the first serving pod. If there is none, it stays with the current pod unless
// that is terminating, or else takes the first running pod, as kubectl does. It may return nil.
func (o *owner) choose(candidates []*pod, currentUID string, waitForReady bool) *pod {
	for _, suitable := range []func(*pod) bool{
		o.serving,
		func(p *pod) bool { return p.Metadata.UID == currentUID && p.running() && !p.terminating() },
		func(p *pod) bool { return p.running() && !waitForReady },
	} {
		if i := slices.IndexFunc(candidates, suitable); i >= 0 {
			return candidates[i]
		}
	}
	return nil
}

// namedPod accepts any running pod: people forward to a pod to learn why it is not ready, or
// does not terminate.
func (a *api) namedPod(ctx context.Context, name string) (*pod, error) {
	var p pod
	if err := a.get(ctx, a.url(pods, name), &p); err != nil {
		return nil, err
	}
	if !p.running() {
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
