// Command bench compares what requests and watches cost in kuberelay, kubectl proxy,
// HAProxy and nginx, in one run on one machine. Run by root, it installs the last two,
// wrk and h2load with apt-get if they are missing.
//
// Three processes besides the proxies take part: the origins (TLS, HTTP/1.1 and HTTP/2,
// this program's "origin" command; in some parts, nginx), the load generator ("load", or
// in those parts wrk or h2load, which keep a number of requests in flight), and
// the harness, which measures and watches. Each proxy is given the same: the origins'
// CA, against which it verifies them, and a bearer token without which they answer 401.
// Over HTTP/2, an origin also takes the place of a proxy ("bare"), to show what net/http costs.
//
// A run has several parts, each with its proxies, figures and limits: see parts.go.
// -only selects among them, and -with adds proxies. The CPU time is user and system
// time of the proxy's process. A response that is not 200 or does not have
// the expected length, and an event that is not the next, are errors.
//
// Proxies are compared within a round; reported are the median and the range over the
// rounds, and at the end every limit that a median has missed. With -check, the exit
// status is then 1. A limit marks a regression; a goal that is not met fails nothing.
// After -rounds, a part goes on until each ratio with a limit is known within 6%, or until
// -patience is over.
//
// -page writes the figures into docs/performance.md, their picture beside it, and the limits
// into limits.txt. With -json, the parts can come from several runs with -only.
//
//	go run ./test/bench -check -json result.json -page docs/performance.md
//	go run ./test/bench -only idle,events -with kubectl,nginx
//
// With -before REVISION (or a binary) an earlier kuberelay takes part in the same
// rounds, and a request, an idle watch and an event may cost at most -max-growth times
// what they did there. That replaces the limits in limits.txt, which depend on the machine:
//
//	go run ./test/bench -before HEAD~1 -only get,list,idle,events -check
//
// With -profile FILE, nothing is compared: kuberelay serves requests and watches, and the
// file gets a CPU profile of it, for go tool pprof or the compiler (make suite NAME=pgo).
//
// With -soak, kuberelay serves -rate requests a second, -watches watches, and clients that
// leave at all moments, for -duration (make suite NAME=soak). Every answer and event must be right,
// memory, descriptors and goroutines must not grow, and the clients must leave none behind.
//
// With -scale, kuberelay is compared with itself at ten times the size, which may take at most 15
// times the CPU time: see scale.go. The run ends with the cost of an idle cluster.
//
// With -overhead, whole kubectl commands, kuberelay credential and a large team are each compared with
// a baseline, and must stay within a multiple of its CPU time: see overhead.go.
//
// With -connections, a new connection to kuberelay proxy may cost at most -max-growth times the CPU
// time that it does with -before: see connections.go.
//
// It needs Linux. The part distance also needs iproute2, /dev/net/tun, and root or user namespaces.
package main
