// Package cli is kuberelay's command line. [Run] is the whole program; [Command] is the tree of
// commands, from which the manual pages are made.
//
// The commands are in cli/internal, in a package for each group of the help. The tests of this package run
// whole command lines.
package cli
