// Package steering remembers which API servers have failed a client's kind of request, and decides what follows.
// It does no I/O.
//
// A READY server may fail requests that the others serve, as when it cannot reach a webhook. The same error may
// also come from all servers, and only a comparison tells the two apart. There are two ways to compare:
//
//   - A failed read is sent to another server at once. If it succeeds there, it is "rescued".
//   - After any other error, the client's next requests of that [Kind] are "steered" to another server.
//
// Five rescues in a row, of a kind or within one [Scope], confirm that the server is worse. So does a steered
// success in the scope of the error.
//
// A sticky client then moves, which ends the steering. Any other client stays steered, and tries the
// server again with one request at a time. Steering that was not confirmed ends 30 s after the error.
//
// decision.go has these rules, table.go stores their state, and marks.go decides when a server is blamed.
package steering
