// Package guard keeps a panic from ending the process. An unrecovered panic would end every client's
// sessions. With a guard, it ends only one request, probe or connection.
//
// Every goroutine, timer and context callback of the product starts through a [Place]; test/architecture
// checks this. A place is a package-level variable, so that all names are known from the start: each is a
// value of the label "where" of kuberelay_panics_total. Where a place has cleanup of its own, a test plants a
// panic there. The variable's name ends in "Guard", as in probeGuard.Go(f).
package guard
