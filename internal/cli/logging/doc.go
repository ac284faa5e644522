// Package logging creates the process's logger: readable lines on a terminal,
// JSON elsewhere. It also captures the logs of libraries, so that nothing else
// writes to standard error and client-go never prints request headers, whatever
// the verbosity.
//
// # Long fields
//
// A field is cut after 4 KiB, and a stack trace after 40 KiB.
//
// # A closed log
//
// If the reader of the log ends, as in 2>&1 | head, then proxy, run, forward and serve continue, and the log lines
// are lost. They fail to start if they cannot print their addresses. If its audit log is on standard output, serve
// ends with SIGPIPE, so that a supervisor can restart it with its collector.
package logging
