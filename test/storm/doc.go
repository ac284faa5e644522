// Storm runs kuberelay serve between hostile clients and misbehaving API
// servers, and checks every answer that well-behaved ("innocent") clients get
// meanwhile.
//
//	go run ./test/storm -duration 1m       # seeds 1, 2, 3, …
//	go run ./test/storm -seed 17           # that one again
//
// A seed decides who does what; the machine decides when, so a seed that found
// something may need several runs to find it again. Each seed has a process of
// its own, built with the race detector, and passes when
//
//   - the process lives; its log shows no panic and no data race, and its guards have
//     stopped none (kuberelay_panics_total);
//   - each innocent request got the answer to that very request, made with its
//     own client's identity;
//   - each request that an API server received was framed once, whole, and sent by
//     somebody; and no write was carried out twice;
//   - the status answered all the time, and after the storm each API server is READY
//     and used again;
//   - after the clients have left, nothing of theirs is left: no request in flight,
//     stream, connection or goroutine;
//   - it ends on SIGTERM in time.
//
// To extend it, add to the tables: clumsy in clumsy.go (kinds of clients), ways
// in ways.go (what API servers do with a request), troubles in weather.go (what
// happens to whole servers).
package main
