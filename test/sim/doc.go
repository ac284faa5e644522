// Package sim runs whole daemons between clients and fake API servers in one process, on a
// clock of its own and over a network in memory. A seed decides everything that happens: how
// many daemons gossip, what clients ask for, how long each packet takes, which connections
// break after which byte, which API servers crash, freeze, lag or lie, who is cut off from whom,
// and what operators order meanwhile. So a minute takes a fraction of a second, and a run
// that finds something can be repeated.
//
//   - A world is one run. Its scenario comes from a seed, or from a file in testdata.
//   - A trouble is a kind of fault or operator's command. A scenario lists events: troubles with
//     a time and a target.
//   - A relay is a host that runs kuberelay. Relays may reach API servers through each other, and
//     clients may have a kuberelay proxy of their own in front of all relays (hops).
//   - Checkers judge what clients saw (customer), what came to the API servers (ledger), and
//     how it all ended (judge).
//   - Four rules have a checker and a file each: onecluster, provedaddress, oneview and
//     owntraffic. The first two need a second cluster (othercluster).
//   - In some worlds, a server or host dies under a burst of reads, none of which may fail (burst).
//   - In others, all servers refuse more reads than the retry budget allows to repeat (flood).
//   - In others again, hosts with a relay ask a busy server for long lists (busy).
//   - In some worlds, ready servers fail one tenant's requests: at one server, at all, or at random (partial).
//   - A test of its own mixes revocations with removed users, new hosts, restarts and partitions (offboarding).
//   - Planted faults in the product's code show that the checkers can fail (mutants).
//
// # Findings
//
// Besides the checkers for writes, watches, identities and budgets, five rules have one each:
//
//   - "one cluster for the life of a command": a proxy's request reaches the second cluster after
//     its kubeconfig was switched or swapped.
//   - "an address proves itself": a request reaches the second cluster through the former address
//     of a server or host, which was vacant for 3 s and has a certificate of the same authority.
//     Reads at the kubeconfig's server are exempt while no other is ready. Its address changes hands
//     only after each relay has seen the cluster's UID there and at another server.
//   - "one client, one view": a client gets 403 from a server that is 1.5 s behind, for a right
//     with which the client has already written.
//   - "no read fails while another server is well": a read fails in a burst of up to 1,000 whose
//     server or host dies. Every 50th seed is such a world.
//   - "own traffic is bounded and wanted": probes, lookups or resumes exceed their bounds; a hedge,
//     resume or lookup ignores Retry-After; a write or a long list is sent twice; or a server that
//     has proved to be merely slow, to the same client or to two others, gets a read twice.
//
// The checks of one view and of slow servers hold only while all servers are READY. So every third
// seed is a calm world: no connection breaks by itself, and no server fails in the first 10 s. The
// checks of one view and of long lists also pause while a server takes up to 2 s for every request,
// because such a server may be SUSPECT for a moment. A client may also leave a server that throttles.
//
// # The oracle
//
// A second kind of world has one daemon and one server name. A plan describes its bad network, and
// a site is one copy of it. The oracle makes the plan's calls in two copies, directly with client-go
// and through kuberelay, and compares the outcomes. In a plan,
//
//   - the name may have up to ten addresses of both families, some of them dead; it may rotate or
//     move, and resolve slowly or not at all;
//   - the client may get another address, which silences its connections;
//   - an answer may take longer than the load balancer lets a connection be idle;
//   - an egress proxy may need up to 8 s for a tunnel;
//   - the load balancer may cut idle connections, and limit the number or rate of connections;
//   - the gateway may limit the rate of requests, speak only HTTP/1.1, and forbid, fake or ignore
//     the health paths;
//   - the API server may give the user few rights, lose its authorizer, list unreachable addresses,
//     and be slow, paused or away for up to 40 s.
//
// Faults depend on the time alone, and limits leave room for kuberelay's own requests. Three waits do
// not count, and ADR 0003 and docs/discovery.md state them as limits: in the queue at a limit on
// connections, to reconnect over a slow path just after all connections were lost, and a write's for
// the cluster's UID. A call is not judged if it only just escaped a fault, if its fate depended on
// the address that it happened to use, or if it took longer than the minute that an API server allows.
//
// The oracle also compares failures. Each seed has an outage in its plan's network: an unknown name,
// a closed port, lost packets, a wrong certificate or a failing plugin. Calls with client-go's retries
// must then fail about as soon as directly and name the same cause, and work again afterwards.
//
// Each seed also has a world with two clients of a shared listener, behind a link of limited rate. Directly,
// each has its own connection. One client downloads a list, starts an informer, stops reading, gives up on slow
// writes or has a refused credential. The network may have a gap during a download, and a load balancer's backend
// may respond only to pings. ADR 0003 states what is excused there.
//
// Other tests in such worlds check that an idle proxy sends at most one request a minute and still
// avoids a frozen server, and that a 429 never raises kuberelay's own traffic.
//
// # Running
//
// To run many seeds, or one again, or to make one smaller:
//
//	make suite NAME=sim SEEDS=10000
//	make suite NAME=sim SEED=17
//	make suite NAME=shrink SEED=17
//	make suite NAME=oracle SEEDS=1000
//
// Every delay comes from draw, which depends on the seed, on the time, and on what the delay
// is for. The seed does not decide what the Go runtime draws: the order within one instant,
// the case that a select takes, the product's own random numbers. So a seed may need several
// runs to find the same again.
//
// Not simulated are clocks that jump (package testing/synctest has only one, which does not),
// and upgrades.
//
// All tests of this package need -tags=slow.
package sim
