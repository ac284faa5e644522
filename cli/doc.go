// Package cli is kuberelay's command line: a file for each command, flags,
// signals and exit codes. [Run] is the whole program; [Command] is the tree of
// commands, from which the manual pages are made.
package cli
