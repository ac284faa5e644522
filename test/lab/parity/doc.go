// Package parity runs kuberelay proxy beside kubectl proxy on bad networks, and checks that whatever
// succeeds through kubectl proxy also succeeds through kuberelay. The cluster has one real API server
// and one server name, so kuberelay has nothing to choose.
//
// A seed decides the features of a world. Each proxy gets a copy of that world, which is a network
// namespace with only a loopback interface:
//
//	proxy → [tinyproxy] → HAProxy → [nginx] → a Unix socket → the API server
//
// dnsmasq answers for the server's name. Worlds combine slow, failing and changing names, broken
// IPv6, slow egress proxies, idle cuts, limits on connections and rate, gateways that forbid or fake
// the health paths, a failing authorizer, and users with few rights. The client reads, writes, sends
// bursts of 40 reads, and keeps quiet watches and logs open. Both copies get the same requests and
// the same trouble at the same time. The tests need root:
//
//	make suite NAME=parity                  # the worlds of the seeds 1 to 30
//	make suite NAME=parity ARGS=-seed=17    # one of them again
//
// TestLosses has three API servers. It kills and freezes the one in use, counts
// what a client of kubectl proxy, HAProxy and kuberelay loses, and prints a table of docs/performance.md. It
// needs haproxy, but not root:
//
//	go -C test/lab/parity test -v -run=Losses
//
// TestFailingServer needs the same. One of its three API servers is ready, but lacks an encryption key
// and cannot reach a webhook or the kubelet. It counts the commands that fail through HAProxy and kuberelay.
//
// TestIncidents does so with mock servers, of which one breaks in each of the ways in package incident.
//
// TestRollingRestart restarts three API servers in turn, and counts each one's clients a minute later.
package parity
