package portforward

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/util/intstr"
)

// declaredPort is a port of a container or of a service.
type declaredPort struct {
	Name, Protocol      string
	ContainerPort, Port int
	TargetPort          intstr.IntOrString
}

func (d declaredPort) number() int { return max(d.ContainerPort, d.Port) }

func portsOf(containers []container) (all []declaredPort) {
	for _, c := range containers {
		all = append(all, c.Ports...)
	}
	return all
}

// servicePort returns the port of a service that has the wanted name or number.
func (o *owner) servicePort(want port, service string) (declaredPort, error) {
	const kind = "Service"
	number, err := numberOf(want, o.Spec.Ports, kind, service)
	if err != nil {
		return declaredPort{}, err
	}
	found, err := declaration(number, o.Spec.Ports)
	if err == nil && found.Port == 0 {
		err = fmt.Errorf("%s %s does not have a service port %d", kind, service, number)
	}
	return found, err
}

// targetPort is the pod's port behind a service's. Like kubectl, it ignores the targetPort of
// a headless service, whose clients connect to the pods directly.
func (o *owner) targetPort(d declaredPort) port {
	if o.Spec.ClusterIP == "None" || d.TargetPort == (intstr.IntOrString{}) {
		return port{number: d.Port}
	}
	return port{number: int(d.TargetPort.IntVal), name: d.TargetPort.StrVal}
}

// portNumber resolves a port's name. A pod need not declare the numbers that it listens on.
func (p *pod) portNumber(want port) (int, error) {
	return numberOf(want, portsOf(slices.Concat(p.Spec.Containers, p.Spec.InitContainers)), "Pod", p.Metadata.Name)
}

// numberOf resolves a name whatever its protocol, as kubectl does: the UDP port "dns" also
// stands for the TCP port with the same number.
func numberOf(want port, declared []declaredPort, kind, name string) (int, error) {
	if want.name == "" {
		return want.number, nil
	}
	for _, d := range declared {
		if d.Name == want.name {
			return d.number(), nil
		}
	}
	return 0, fmt.Errorf("%s '%s' does not have a named port '%s'", kind, name, want.name)
}

// declaration returns the port with the number, preferring TCP, or the zero value if there is
// none. A number that is declared for UDP but not for TCP is an error.
func declaration(number int, declared []declaredPort) (found declaredPort, err error) {
	for _, d := range declared {
		if d.number() != number {
			continue
		}
		switch d.Protocol {
		case "TCP", "":
			return d, nil
		case "UDP":
			err = fmt.Errorf("UDP protocol is not supported for %d", number)
		default:
			found = d
		}
	}
	return found, err
}
