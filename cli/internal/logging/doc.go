// Package logging creates the process's logger: readable lines on a terminal,
// JSON elsewhere. It also captures the logs of libraries, so that nothing else
// writes to standard error and client-go never prints request headers, whatever
// the verbosity.
package logging
