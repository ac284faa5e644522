// Package stacked compares kuberelay with HAProxy on a control plane with stacked etcd, and prints the
// table of docs/compare.md. Each front meets each incident in a run of its own, because a second prober
// changes how an API server without etcd responds to /readyz. The tests need root:
//
//	make suite NAME=stacked                               # every incident
//	make suite NAME=stacked ARGS=-short                   # one incident
//	make suite NAME=stacked ARGS=-run=/powered_off/proxy  # one cell of the table
//
// The counts depend on the machine, so the tests assert only that each incident has happened, that every
// front recovers while it lasts, and that no watch misses an event. To add a column or a row, add an entry
// to fronts or incidents.
package stacked
