// Package filechange creates and replaces an installation's files, so that a command does all of its work or leaves
// nothing behind. A new file never overwrites another. A replaced one keeps its owner and mode, and is never seen
// incomplete.
package filechange
