// Package sim runs whole daemons between clients and fake API servers in one process, on a
// clock of its own and over a network in memory. A seed decides everything that happens: how
// many daemons gossip, what clients ask for, how long each packet takes, which connections
// break after which byte, which API servers crash, freeze, lag or lie, who is cut off from whom,
// and what operators order meanwhile. So a minute takes a fraction of a second, and a run
// that finds something can be repeated.
//
//   - A scenario is what a seed, or a file in testdata, says about a world. It lists the
//     events, which are troubles with a time and a place.
//   - Relays may reach API servers through each other, and clients may have a kuberelay proxy
//     of their own in front of all relays (hops).
//   - Checkers judge what clients saw (customer), what came to the API servers (ledger), and
//     how it all ended (judge).
//   - Four rules have a checker and a file each: onecluster, provedaddress, oneview and
//     owntraffic. The first two need a second cluster (othercluster). The last two judge most
//     strictly in calm worlds, where no server has a reason to leave the state READY.
//   - In some worlds, a server or host dies under a burst of reads, none of which may fail (burst).
//   - Planted faults in the product's code show that the checkers can fail (mutants).
//
// A second kind of world has one daemon and one server name. A plan describes its bad network, and
// a site is one copy of it. The oracle makes the plan's calls in two copies, directly with client-go
// and through kuberelay, and compares the outcomes.
//
// To run many seeds, or one again, or to make one smaller:
//
//	make sim SEEDS=10000
//	make sim SEED=17
//	make sim-shrink SEED=17
//	make oracle SEEDS=1000
//
// Every delay comes from draw, which depends on the seed, on the time, and on what the delay
// is for. The seed does not decide what the Go runtime draws: the order within one instant,
// the case that a select takes, the product's own random numbers. So a seed may need several
// runs to find the same again.
//
// Not simulated are clocks that jump (package testing/synctest has only one, which does not),
// and upgrades.
package sim
