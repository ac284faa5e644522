// Package releases runs a host of the last release beside a host of this source tree, in front of a fake API
// server. It builds that release from git's history, so it runs only with KUBERELAY_E2E_LONG: see
// make suite NAME=operator. KUBERELAY_E2E_JOIN_RELEASE and KUBERELAY_E2E_BINARY name programs to use instead.
// The tests of revocations' records always build v0.11.0, the last release without records.
package releases
