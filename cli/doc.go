// Package cli is kuberelay's command line: a file for each command, flags,
// signals and exit codes. [Run] is the whole program; [Command] is the tree of
// commands, from which the manual pages are made.
//
// # Differences from the flags of kubectl proxy
//
// A negative --keepalive disables keep-alive. --as-user-extra without = is an error. A single-value flag that is
// given twice has its last value, as in kubectl, and a note is printed.
package cli
