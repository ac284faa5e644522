//go:build slow

package sim

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// trouble is something that can happen to a world for a while.
type trouble struct {
	// between returns the number of possible values for an event's Who and To.
	between func(s scenario) (who, to int)
	begin   func(w *world, e event)
	end     func(w *world, e event) // nil: it is over at once
	only    func(s scenario) bool   // where it can happen; nil: everywhere
	// harmless says that it is no reason for a server or a host to leave the state READY.
	harmless bool
}

// troubles are all kinds, by name.
var troubles = map[string]trouble{
	"the server has crashed":    atServer(func(s *apiServer, on bool) { s.net.crash(s.host, on) }),
	"the server stands still":   atServer(func(s *apiServer, on bool) { s.net.freeze(s.host, on) }),
	"the server is not ready":   atServer(func(s *apiServer, on bool) { s.unready.Store(on) }),
	"the server is slow":        harmless(atServer(func(s *apiServer, on bool) { s.slow.Store(on) })),
	"the server lags":           harmless(atServer((*apiServer).setLagging)),
	"the server throttles":      harmless(atServer(func(s *apiServer, on bool) { s.throttling.Store(on) })),
	"the server cannot read":    atServer(func(s *apiServer, on bool) { s.unavailable.Store(on) }),
	"the server is unreachable": onPath(func(n *network, relay, server string, on bool) { n.cut(relay, server, on); n.cut(server, relay, on) }),
	"the server is not heard":   onPath(func(n *network, relay, server string, on bool) { n.cut(server, relay, on) }),

	"the relay is killed":   atRelay(func(r *relay, _ event) { r.kill() }, func(r *relay, _ event) { r.start() }),
	"the relay restarts":    atRelay(func(r *relay, _ event) { r.stop(false); r.start() }, nil),
	"the server is drained": atRelay(func(r *relay, e event) { r.drain(e.To, true) }, func(r *relay, e event) { r.drain(e.To, false) }),

	"the server is removed": sharedOnly(atRelay(
		func(r *relay, e event) { r.reconfigure(func(s *settings) { s.without = 1 + e.To%r.Servers }) },
		func(r *relay, _ event) { r.reconfigure(func(s *settings) { s.without = 0 }) })),
	"the client is revoked": sharedOnly(atRelay(func(r *relay, e event) { r.revoke(e.To, true) }, func(r *relay, e event) { r.revoke(e.To, false) })),
	"the client is removed": sharedOnly(atRelay(
		func(r *relay, e event) { r.remove(e.To, true) }, func(r *relay, e event) { r.remove(e.To, false) })),
	"the cluster is slow":   harmless(everywhere(nil, func(w *world, on bool) { w.etcd.slow.Store(on) })),
	"the cluster throttles": harmless(everywhere(nil, func(w *world, on bool) { w.etcd.throttling.Store(on) })),
	"the token is replaced": {
		between: func(scenario) (int, int) { return 1, 1 }, only: shared,
		begin: func(w *world, _ event) { w.replaceToken() },
	},

	"the relay is cut off": meshOnly(func(n *network, one, other string, on bool) { n.cut(one, other, on); n.cut(other, one, on) }),
	"the relay is mute":    meshOnly(func(n *network, one, other string, on bool) { n.cut(one, other, on) }),

	"all servers are unreachable": atHost(relaying, func(r *relay, on bool) {
		for _, s := range r.servers {
			r.net.cut(r.name(), s.name, on)
			r.net.cut(s.name, r.name(), on)
		}
	}),
	"the peer is slow":         atHost(relaying, func(r *relay, on bool) { r.slow.Store(on) }),
	"the peer lies":            atHost(relaying, func(r *relay, on bool) { r.lying.Store(on) }),
	"the cluster cannot read":  everywhere(scenario.hasProxies, func(w *world, on bool) { w.etcd.unavailable.Store(on) }),
	"the relay is unreachable": atHost(scenario.hasProxies, (*relay).cutOffProxies),

	serverIsBusy: onlyIf(func(s scenario) bool { return s.Servers == 1 }, harmless(atServer(func(s *apiServer, on bool) { s.overworked.Store(on) }))),

	failsAtOne:    failsTenant(failsAtOne),
	failsAtAll:    failsTenant(failsAtAll),
	failsAtRandom: failsTenant(failsAtRandom),

	busyServerCrashes: atBusy(func(s *apiServer, _ *relay, on bool) { s.net.crash(s.host, on) }),
	busyServerFreezes: atBusy(func(s *apiServer, _ *relay, on bool) { s.net.freeze(s.host, on) }),
	busyHostIsKilled:  atBusy(func(_ *apiServer, r *relay, on bool) { r.order(map[bool]func(){true: r.kill, false: r.start}[on]) }),
	busyHostIsCutOff:  atBusy(func(_ *apiServer, r *relay, on bool) { r.cutOffProxies(on) }),

	"the context is switched":        harmless(atKubeconfigs(switched)),
	"the kubeconfig is swapped":      harmless(atKubeconfigs(swapped)),
	"the address is reused":          atServer((*apiServer).setReused),
	"the host joins another cluster": onlyIf(scenario.hasProxies, atRelay(func(r *relay, _ event) { r.reinstall() }, func(r *relay, _ event) { r.start() })),
}

func (r *relay) cutOffProxies(on bool) {
	for _, p := range r.proxies {
		r.net.cut(r.name(), p.name(), on)
		r.net.cut(p.name(), r.name(), on)
	}
}

func harmless(t trouble) trouble {
	t.harmless = true
	return t
}

func onlyIf(only func(scenario) bool, t trouble) trouble {
	t.only = only
	return t
}

// everywhere returns a trouble that affects the whole world at once.
func everywhere(only func(scenario) bool, set func(w *world, on bool)) trouble {
	return trouble{
		only:    only,
		between: func(scenario) (int, int) { return 1, 1 },
		begin:   func(w *world, _ event) { set(w, true) },
		end:     func(w *world, _ event) { set(w, false) },
	}
}

// steady reports whether nothing has happened so far for which a server or a host may leave the
// state READY. Checkers know that from the scenario, and do not ask a daemon.
func (w *world) steady() bool {
	return w.Calm && !slices.ContainsFunc(w.Events, func(e event) bool {
		return !troubles[e.What].harmless && warmUp+time.Duration(e.At) <= w.now()
	})
}

// prompt reports whether no server has been slow since a time. A slow server may be taken for a
// silent one, and is then SUSPECT for a moment.
func (w *world) prompt(since time.Duration) bool {
	const longestWork = 3 * time.Second
	return !slices.ContainsFunc(w.Events, func(e event) bool {
		begin := warmUp + time.Duration(e.At)
		return strings.HasSuffix(e.What, " is slow") && begin <= w.now() && since <= begin+time.Duration(e.For)+longestWork
	})
}

func shared(s scenario) bool   { return !s.Single }
func relaying(s scenario) bool { return s.Relaying }

// troublesOf lists what can happen in a scenario, in a fixed order.
func troublesOf(s scenario) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(troubles)), func(name string) bool {
		t := troubles[name]
		return t.only != nil && !t.only(s) || s.Calm && !t.harmless
	})
}

func atServer(set func(s *apiServer, on bool)) trouble {
	return trouble{
		between: func(s scenario) (int, int) { return s.Servers, 1 },
		begin:   func(w *world, e event) { set(w.servers[e.Who], true) },
		end:     func(w *world, e event) { set(w.servers[e.Who], false) },
	}
}

func onPath(set func(n *network, relay, server string, on bool)) trouble {
	at := func(w *world, e event, on bool) { set(w.net, w.relays[e.Who].name(), w.servers[e.To].name, on) }
	return trouble{
		between: func(s scenario) (int, int) { return s.Relays, s.Servers },
		begin:   func(w *world, e event) { at(w, e, true) },
		end:     func(w *world, e event) { at(w, e, false) },
	}
}

// atHost returns a trouble that affects a relay's machine, without waiting for its operator.
func atHost(only func(scenario) bool, set func(r *relay, on bool)) trouble {
	return trouble{
		only:    only,
		between: func(s scenario) (int, int) { return s.Relays, 1 },
		begin:   func(w *world, e event) { set(w.relays[e.Who], true) },
		end:     func(w *world, e event) { set(w.relays[e.Who], false) },
	}
}

// atRelay returns a trouble that queues a task for a relay's operator. The task's target is a server, or a
// client if the trouble is [sharedOnly].
func atRelay(begin, end func(r *relay, e event)) trouble {
	t := trouble{
		between: func(s scenario) (int, int) { return s.Relays, s.Servers },
		begin:   func(w *world, e event) { r := w.relays[e.Who]; r.order(func() { begin(r, e) }) },
	}
	if end != nil {
		t.end = func(w *world, e event) { r := w.relays[e.Who]; r.order(func() { end(r, e) }) }
	}
	return t
}

func sharedOnly(t trouble) trouble {
	t.only = shared
	t.between = func(s scenario) (int, int) { return s.Relays, len(s.Clients) }
	return t
}

func meshOnly(set func(n *network, one, other string, on bool)) trouble {
	at := func(w *world, e event, on bool) {
		for _, r := range w.relays {
			if r.n != e.Who {
				set(w.net, w.relays[e.Who].name(), r.name(), on)
			}
		}
	}
	return trouble{
		only:    func(s scenario) bool { return s.Relays > 1 },
		between: func(s scenario) (int, int) { return s.Relays, 1 },
		begin:   func(w *world, e event) { at(w, e, true) },
		end:     func(w *world, e event) { at(w, e, false) },
	}
}

// turn is the start or the end of an event.
type turn struct {
	at    time.Duration
	event event
	ends  bool
}

// happen starts and ends all events within the given time.
func (w *world) happen(during time.Duration) {
	var turns []turn
	for _, e := range w.Events {
		turns = append(turns, turn{time.Duration(e.At), e, false})
		if troubles[e.What].end != nil {
			turns = append(turns, turn{min(time.Duration(e.At+e.For), during), e, true})
		}
	}
	slices.SortStableFunc(turns, func(a, b turn) int { return int(a.at - b.at) })
	begin := time.Now()
	w.net.rough.Store(!w.Calm)
	for _, t := range turns {
		time.Sleep(t.at - time.Since(begin))
		kind := troubles[t.event.What]
		if t.ends {
			w.note("over: %v", t.event)
			kind.end(w, t.event)
		} else {
			w.note("%v", t.event)
			kind.begin(w, t.event)
		}
	}
	time.Sleep(during - time.Since(begin))
	w.net.calm()
}
