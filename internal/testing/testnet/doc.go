// Package testnet is an in-memory network for tests on the simulated clock of [testing/synctest]. That clock
// stops while a goroutine waits for a real socket.
//
// Inside [Test], [Listen] and [Dialer] use this network. Elsewhere they use real sockets, so the rest of the
// test kit works in both kinds of test. The simulation in test/sim adds its faults to the same [Link] and
// [Listener].
//
// The connections are not sockets, so code that needs a file descriptor takes its fallback: rawio, the hangup
// poller, splice, TCP options and peer credentials. Those need tests on real sockets.
package testnet
