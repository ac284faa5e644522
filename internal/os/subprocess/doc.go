// Package subprocess helps to run other programs: with a process group that is killed as a
// whole and a bound on their output, or in the foreground with the terminal and the signals,
// where a watch may kill them with their descendants.
package subprocess
