package portforward

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
)

// kind is a type of object that leads to pods.
type kind struct {
	api   string   // the path of its group and version
	names []string // what kubectl accepts: singular, plural, short
}

var (
	pods         = &kind{"/api/v1", []string{"pod", "pods", "po"}}
	services     = &kind{"/api/v1", []string{"service", "services", "svc"}}
	statefulSets = &kind{"/apis/apps/v1", []string{"statefulset", "statefulsets", "sts"}}
	kinds        = []*kind{
		pods, services,
		{"/apis/apps/v1", []string{"deployment", "deployments", "deploy"}},
		{"/apis/apps/v1", []string{"replicaset", "replicasets", "rs"}},
		statefulSets,
		{"/apis/apps/v1", []string{"daemonset", "daemonsets", "ds"}},
		{"/apis/batch/v1", []string{"job", "jobs"}},
		{"/api/v1", []string{"replicationcontroller", "replicationcontrollers", "rc"}},
	}
)

// Types returns the singular names of the types that can be forwarded to.
func Types() []string {
	var names []string
	for _, k := range kinds {
		names = append(names, k.names[0])
	}
	return names
}

// kindOf accepts deploy, Deployment, deployments.apps and deployments.v1.apps. As with kubectl, the group
// may be abbreviated, and "pods.v1." names the core group.
func kindOf(word string) (*kind, error) {
	resource, qualifier, _ := strings.Cut(strings.ToLower(word), ".")
	for _, k := range kinds {
		_, group, _ := strings.Cut(strings.TrimSuffix(k.api, "/v1"), "/apis/")
		if slices.Contains(k.names, resource) && strings.HasPrefix(group, strings.TrimPrefix(qualifier, "v1.")) {
			return k, nil
		}
	}
	return nil, fmt.Errorf("cannot forward to the type %q: want one of %s", word, strings.Join(Types(), ", "))
}

// A Target is an object or a label selector, with the ports to forward to its pods.
type Target struct {
	kind     *kind // nil: a selector
	name     string
	selector labels.Selector
	ports    []port
}

// String names the target as the command line does.
func (t Target) String() string {
	if t.kind == nil {
		return "selector " + t.selector.String()
	}
	return t.kind.names[0] + "/" + t.name
}

// port is one [LOCAL:]REMOTE.
type port struct {
	local  int    // 0: any free one; or sameAsRemote
	number int    // the remote port, unless it has a name
	name   string // of the remote port
}

const sameAsRemote = -1

// Parse reads the arguments: a target and its ports, any number of times. The first target
// may be a pod's bare name. With a selector, the arguments begin with the selector's ports.
func Parse(args []string, selector string) ([]Target, error) {
	var targets []Target
	if selector != "" {
		parsed, err := labels.Parse(selector)
		if err != nil {
			return nil, fmt.Errorf("--selector: %w", err)
		}
		targets = append(targets, Target{selector: parsed})
	}
	for _, arg := range args {
		if len(targets) == 0 || strings.Contains(arg, "/") {
			t, err := parseTarget(arg)
			if err != nil {
				return nil, err
			}
			targets = append(targets, t)
			continue
		}
		p, err := parsePort(arg)
		if err != nil {
			return nil, err
		}
		last := &targets[len(targets)-1]
		last.ports = append(last.ports, p)
	}
	if len(targets) == 0 {
		return nil, errors.New("TYPE/NAME and list of ports are required for forward")
	}
	for _, t := range targets {
		if len(t.ports) == 0 {
			return nil, fmt.Errorf("at least 1 PORT is required for %s", t)
		}
	}
	return targets, nil
}

func parseTarget(arg string) (t Target, err error) {
	t = Target{kind: pods, name: arg}
	if word, name, ok := strings.Cut(arg, "/"); ok {
		t.name = name
		if t.kind, err = kindOf(word); err != nil {
			return t, err
		}
	}
	if !isSegment(t.name) {
		return t, fmt.Errorf("invalid target %q: want TYPE/NAME", arg)
	}
	return t, nil
}

// isSegment reports whether a name stays one segment of a URL's path.
func isSegment(name string) bool {
	return name != "" && name != "." && name != ".." && !strings.ContainsAny(name, "/%")
}

func parsePort(arg string) (port, error) {
	p := port{local: sameAsRemote}
	local, remote, both := strings.Cut(arg, ":")
	if !both {
		remote = local
	}
	if remote == "" || strings.Contains(remote, ":") {
		return p, fmt.Errorf("invalid port format %q: want [LOCAL:]REMOTE", arg)
	}
	if local != remote {
		n, err := strconv.ParseUint("0"+local, 10, 16) // nothing before the colon means 0
		if err != nil {
			return p, fmt.Errorf("invalid local port in %q: want a number up to 65535", arg)
		}
		p.local = int(n)
	}
	n, err := strconv.Atoi(remote)
	switch {
	case errors.Is(err, strconv.ErrSyntax):
		p.name = remote
	case n < 1 || n > 65535:
		return p, fmt.Errorf("invalid remote port in %q: want a name, or a number from 1 to 65535", arg)
	default:
		p.number = n
	}
	return p, nil
}
