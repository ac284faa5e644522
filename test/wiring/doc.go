// Package wiring is a mutation test of package daemon. It breaks each line that decides who is served, or what a
// reload applies, and checks that a test then fails. Run it with make suite NAME=wiring.
package wiring
