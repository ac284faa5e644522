// Package guard keeps a panic from ending the process. A panic on a goroutine
// that nobody recovers ends all of them, with every client's sessions; behind a
// guard it ends one request, one probe, one connection.
//
// Every goroutine, timer and context callback of the product starts through a
// [Place]; test/architecture checks this. A place is a package-level variable,
// so that all names are known from the start: each is a value of the label
// where of kuberelay_panics_total. Where a place has cleanup of its own, a test
// plants a panic there.
package guard
