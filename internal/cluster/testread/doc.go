// Package testread finds API servers that pass their probes and fail everything else.
//
// A client's error does not show that, because the client may be its cause. So kuberelay tests the server with a
// "test read" of its own, for the namespace kube-system. A server fails the test if it fails that read before and
// after another server has served it. That opens its circuit breaker, and keeps it from closing.
//
// tester.go runs a test, schedule.go says when one begins, and request.go sends the reads. queue.go tells lost
// storage from a full queue. cluster.go lists what the package needs from its caller.
package testread
