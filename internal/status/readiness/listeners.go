package readiness

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// Listener is the state of one listener.
type Listener struct {
	Config  config.Listener
	Addr    net.Addr  // the bound address; nil before the listener is open
	Expires time.Time // when its certificate expires; zero without TLS
	Broken  bool      // it is one of [Host.Sockets]
}

// onNetwork reports whether clients of other machines arrive at the listener. At a loopback address,
// they do if the configuration shows a load balancer in front of it.
func (l *Listener) onNetwork() bool {
	if _, tcp := l.Addr.(*net.TCPAddr); !tcp {
		return false
	}
	behindBalancer := l.Config.AdvertiseURL != "" || l.Config.SharedName != "" || l.Config.ProxyProtocol != nil
	return !listen.Loopback(l.Addr) || behindBalancer
}

// listenerSet is what readiness depends on in some listeners. The zero value is the empty set.
type listenerSet struct {
	exists       bool
	needsNoGrant bool              // one of them is not shared
	works        bool              // clients can connect to one of them
	passes       bool              // one of them leaves the credential to its clients
	methods      []identify.Method // that any of them accepts
	expired      error             // names those whose certificate has expired
}

func (s listenerSet) union(other listenerSet) listenerSet {
	s.exists = s.exists || other.exists
	s.needsNoGrant = s.needsNoGrant || other.needsNoGrant
	s.works = s.works || other.works
	s.passes = s.passes || other.passes
	if other.expired != nil {
		s.expired = errors.Join(s.expired, other.expired)
	}
	for _, method := range other.methods {
		if !slices.Contains(s.methods, method) {
			s.methods = append(slices.Clip(s.methods), method)
		}
	}
	return s
}

// listenerIndex finds a cluster's listeners without looking at those of the other clusters.
type listenerIndex struct {
	byCluster map[string]listenerSet // by their default cluster, or ""
	shared    listenerSet            // these serve every cluster under /clusters/NAME
}

func (x *listenerIndex) add(cluster string, l listenerSet) {
	if x.byCluster == nil {
		x.byCluster = make(map[string]listenerSet)
	}
	x.byCluster[cluster] = x.byCluster[cluster].union(l)
	if !l.needsNoGrant {
		x.shared = x.shared.union(l)
	}
}

// serving returns all listeners that serve a cluster.
func (x *listenerIndex) serving(cluster string) listenerSet {
	return x.shared.union(x.byCluster[cluster])
}

// preferred returns the listeners to which a cluster's clients are sent. Listeners with another default cluster
// count only if no other listener remains.
func (x *listenerIndex) preferred(cluster string) listenerSet {
	if own := x.byCluster[cluster].union(x.byCluster[""]); own.exists {
		return own
	}
	return x.shared
}

// AddListener adds the state of a listener. [Host.Now] must be set.
func (h *Host) AddListener(l *Listener) {
	set := listenerSet{exists: true, needsNoGrant: l.Config.Mode != config.Shared, passes: l.Config.Mode.Passes(), methods: l.Config.Identify}
	if h.expired(l.Expires) {
		set.expired = fmt.Errorf("the certificate of listener %s has expired", l.Config.Name)
	}
	set.works = set.expired == nil && !l.Broken
	h.allListeners.add(l.Config.Cluster, set)
	if l.onNetwork() {
		h.networkListeners.add(l.Config.Cluster, set)
	}
}

// OnNetwork reports whether a cluster's clients can reach the host from other machines.
func (h *Host) OnNetwork(cluster string) bool { return h.networkListeners.preferred(cluster).exists }

// listenersErr returns why clients cannot arrive at some of a cluster's listeners, or nil. It also reports whether they
// can at another. Local listeners count only if there is no network listener.
func (h *Host) listenersErr(cluster string) (anotherWorks bool, _ error) {
	if network := h.networkListeners.preferred(cluster); network.exists {
		return network.works, network.expired
	}
	local := h.allListeners.preferred(cluster)
	return local.works, errors.Join(h.Sockets, local.expired)
}
