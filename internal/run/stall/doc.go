// Package stall detects parts of the process that are stuck: a goroutine that waits for a lock for ever, or
// for a response that never comes.
//
// Each part has a [Beat] and reports, whenever it makes progress, how soon it
// will do so again. A part that is overdue is stuck. A report is one atomic
// store: it never blocks, and may be made with any lock held.
//
// A [Query] reads from a part that may be stuck, and [Stacks] shows where it is stuck.
//
// Time is measured by how long the process has actually run. It stops while the
// process is stopped by a debugger or the machine sleeps, and slows down on an
// overloaded machine, so that neither causes an alarm.
package stall
