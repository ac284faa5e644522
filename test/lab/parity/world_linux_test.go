package parity

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// The addresses exist only inside the namespaces.
const (
	serverName      = "api.example.test"
	certificateName = "kubernetes"
	firstAddress    = "192.0.2.10"
	secondAddress   = "192.0.2.11"
	laterAddress    = "192.0.2.12"
	addressOfIPv6   = "2001:db8::10"
)

const (
	slowLookup      = 3 * time.Second
	slowTunnel      = 2500 * time.Millisecond
	idleCut         = 35 * time.Second // client-go sends a ping after 30 s
	connectionLimit = 10
	requestLimit    = 5 // a second
)

// world is the network between a user and the API server, and what goes wrong in it.
type world struct {
	seed     int
	features []string

	addresses      []string // of the server's name
	ipv6Off        bool     // the user's machine has no IPv6
	ipv6Lost       bool     // it has, and its packets get lost
	slowNames      bool     // the first name server is silent
	egress         bool
	slowEgress     bool
	cutsIdle       bool
	rejectsSurplus bool // connections beyond connectionLimit are closed
	queuesSurplus  bool // they wait
	gateway        bool
	health         int // what the gateway answers for the health paths; 0: it passes them on
	limitsRate     bool
	fewRights      bool // the user has a role in one namespace
	trouble        trouble
}

// trouble happens to a copy of a world for a while.
type trouble struct {
	begin, end func(n *network)
	// proof is a path for which kubectl proxy must get a 5xx, or no answer, meanwhile.
	proof string
}

// feature is one thing that may be wrong with a world.
type feature struct {
	name  string
	apply func(w *world)
}

// kinds lists the features. A world has at most one of each kind.
var kinds = [][]feature{
	{
		{"the name has two addresses", func(w *world) { w.addresses = append(w.addresses, secondAddress) }},
		{"the name has both families", func(w *world) { w.addresses = append(w.addresses, addressOfIPv6) }},
		{"the name has both families, and IPv6 is switched off", func(w *world) {
			w.addresses, w.ipv6Off = append(w.addresses, secondAddress, addressOfIPv6), true
		}},
		{"the name has both families, and IPv6 packets get lost", func(w *world) {
			w.addresses, w.ipv6Lost = append(w.addresses, addressOfIPv6), true
		}},
		{"a lookup takes 3 s", func(w *world) { w.slowNames = true }},
	},
	{
		{"there is an egress proxy", func(w *world) { w.egress = true }},
		{"an egress proxy needs 2.5 s for a tunnel", func(w *world) { w.egress, w.slowEgress = true, true }},
	},
	{
		{"the load balancer cuts connections that are idle for 35 s", func(w *world) { w.cutsIdle = true }},
		{"the load balancer closes all but 10 connections", func(w *world) { w.rejectsSurplus = true }},
		{"the load balancer lets all but 10 connections wait", func(w *world) { w.queuesSurplus = true }},
	},
	{
		{"a gateway forbids the health paths", func(w *world) { w.gateway, w.health = true, 403 }},
		{"a gateway has no route for the health paths", func(w *world) { w.gateway, w.health = true, 502 }},
		{"a gateway fakes the health paths", func(w *world) { w.gateway, w.health = true, 200 }},
		{"a gateway allows 5 requests a second", func(w *world) { w.gateway, w.limitsRate = true, true }},
	},
	{
		{"the user has a role in one namespace", func(w *world) { w.fewRights = true }},
	},
	{
		{"the load balancer restarts", func(w *world) { w.trouble = trouble{begin: (*network).restartBalancer} }},
		{"the load balancer is away for a while", func(w *world) {
			w.trouble = trouble{begin: func(n *network) { n.stopBalancer() }, end: (*network).startBalancer, proof: configMaps}
		}},
		{"the name server is away for a while", func(w *world) {
			w.trouble = trouble{begin: func(n *network) { n.stopNames() }, end: func(n *network) { n.serveNames(w.addresses...) }}
		}},
		{"the name is missing for a while", func(w *world) {
			w.trouble = trouble{begin: func(n *network) { n.serveNames() }, end: func(n *network) { n.serveNames(w.addresses...) }}
		}},
		{"the name gets another address, and later the old ones go", func(w *world) {
			w.trouble = trouble{begin: func(n *network) { n.serveNames(laterAddress) }, end: func(n *network) {
				n.listening = []string{laterAddress}
				n.restartBalancer()
			}}
		}},
		{"the authorizer's webhook fails for a while, and the load balancer restarts", func(w *world) {
			w.fewRights = true
			w.trouble = trouble{
				begin: func(n *network) { n.withoutDecision.Store(w.user(), true); n.restartBalancer() },
				end:   func(n *network) { n.withoutDecision.Delete(w.user()) },
				proof: "/api/v1/namespaces/kube-system",
			}
		}},
	},
}

// worldOf draws a world. The seeds take the features in turn, so that 21 seeds have them all, and add
// others by chance.
func worldOf(seed int) *world {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	all := slices.Concat(kinds...)
	certain := all[(seed-1)%len(all)]
	for {
		w := &world{seed: seed, addresses: []string{firstAddress}}
		for i, kind := range kinds {
			f := kind[random.IntN(len(kind))]
			chance := 0.35
			if i == len(kinds)-1 {
				chance = 0.7 // of a trouble
			}
			if slices.ContainsFunc(kind, func(f feature) bool { return f.name == certain.name }) {
				f, chance = certain, 1
			}
			if random.Float64() < chance {
				f.apply(w)
				w.features = append(w.features, f.name)
			}
		}
		if !w.egress || !w.ipv6Lost { // tinyproxy would wait for IPv6, and nothing would work
			return w
		}
	}
}

func (w *world) user() string { return fmt.Sprintf("user-%d", w.seed) }

func (w *world) String() string { return strings.Join(w.features, "; ") }
