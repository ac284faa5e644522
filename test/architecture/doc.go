// Package architecture has no code. Its tests enforce the rules of the repository
// that a compiler does not: which package may import which, what every package
// and file must have, and what must not be in the tree.
//
// The layers are read from docs/architecture.md, and the other rules are in rules_test.go. A
// failing test names the line and the rule that it breaks, and each rule gives its reason.
package architecture
