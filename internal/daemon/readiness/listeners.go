package readiness

import (
	"net"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// Listener is the state of one listener.
type Listener struct {
	Config  config.Listener
	Addr    net.Addr  // the bound address; nil before the listener is open
	Expires time.Time // when its certificate expires; zero without TLS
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

// serves reports whether the listener serves a cluster, at its root or under /clusters/NAME.
func (l *Listener) serves(cluster string) bool {
	return l.Config.Cluster == cluster || l.Config.Mode == config.Shared
}

// listenersOf returns the listeners to which a cluster's clients are sent. Local listeners count only if
// there is no network listener. Listeners with another default cluster count only if no other listener
// remains.
func (h *Host) listenersOf(cluster string) []*Listener {
	all := filter(h.Listeners, func(l *Listener) bool { return l.serves(cluster) })
	return prefer(prefer(all, (*Listener).onNetwork), func(l *Listener) bool {
		return l.Config.Cluster == cluster || l.Config.Cluster == ""
	})
}

// OnNetwork reports whether a cluster's clients can reach the host from other machines.
func (h *Host) OnNetwork(cluster string) bool {
	return slices.ContainsFunc(h.listenersOf(cluster), (*Listener).onNetwork)
}

// prefer returns the listeners that match, or all if none does.
func prefer(all []*Listener, matches func(*Listener) bool) []*Listener {
	if some := filter(all, matches); len(some) > 0 {
		return some
	}
	return all
}

func filter(all []*Listener, matches func(*Listener) bool) []*Listener {
	return slices.DeleteFunc(slices.Clone(all), func(l *Listener) bool { return !matches(l) })
}
