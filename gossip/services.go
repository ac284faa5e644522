package gossip

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Advertise publishes the https URLs at which clients reach this node, by the name of the listener,
// and withdraws all earlier URLs. It leaves out invalid entries, and those after the first 128 in
// the order of their names. The result joins one error for each entry that was left out.
func (m *Mesh) Advertise(services map[string]string) error {
	var problems []error
	bodies := map[replica.Subject][]byte{}
	for _, listener := range slices.Sorted(maps.Keys(services)) {
		err := wire.CheckService(listener, services[listener])
		if len(bodies) == wire.MaxServices {
			err = fmt.Errorf("at most %d can be advertised", wire.MaxServices)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("gossip: listener %q: %w", listener, err))
			continue
		}
		id, _ := rawID(nameID("listener", listener))
		subject := replica.Subject{Kind: wire.Fact_SERVICE, Upstream: id}
		bodies[subject] = wire.Body(&wire.Service{Listener: listener, Url: services[listener]})
	}
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	m.known.own.setAll(wire.Fact_SERVICE, bodies)
	return errors.Join(problems...)
}

// services returns the valid services of a node; nil if it has none.
func (s *meshState) services(node string) (services map[string]string) {
	for _, f := range s.replica.Facts(node) {
		if f.GetKind() != wire.Fact_SERVICE {
			continue
		}
		if service, err := f.Service(); err == nil && len(services) < wire.MaxServices {
			if services == nil {
				services = map[string]string{}
			}
			services[service.GetListener()] = service.GetUrl()
		}
	}
	return services
}
