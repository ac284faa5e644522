// Package parity runs kuberelay proxy beside kubectl proxy on bad networks, and checks that whatever
// succeeds through kubectl proxy also succeeds through kuberelay. The cluster has one real API server
// and one server name, so kuberelay has nothing to choose.
//
// A seed decides the features of a world. Each proxy gets a copy of that world, which is a network
// namespace with only a loopback interface:
//
//	proxy → [tinyproxy] → HAProxy → [nginx] → a Unix socket → the API server
//
// dnsmasq answers for the server's name. Both copies get the same requests and the same trouble at
// the same time. The tests need root:
//
//	make parity                  # the worlds of the seeds 1 to 30
//	make parity ARGS=-seed=17    # one of them again
package parity
