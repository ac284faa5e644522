// Package stacked compares kuberelay with HAProxy on a control plane with stacked etcd, and prints the
// table of docs/performance.md. Each front meets each incident in a run of its own, because a second prober
// changes how an API server without etcd responds to /readyz. The tests need root:
//
//	make suite NAME=stacked                               # every incident
//	make suite NAME=stacked ARGS=-short                   # one incident
//	make suite NAME=stacked ARGS=-run=/powered_off/proxy  # one cell of the table
//
// The counts depend on the machine, so the comparison asserts only that each incident has happened, that every
// front recovers while it lasts, and that no watch misses an event. To add a column or a row, add an entry
// to fronts or incidents.
//
// Two further tests are for kuberelay alone, and need an idle machine, because they limit the time until the
// client recovers: TestBlockedAuditLog and TestExpiredHealthCheckCertificate. -short skips them.
package stacked
