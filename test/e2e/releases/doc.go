// Package releases runs a host of the last release beside a host of this source tree, in front of a fake API
// server: make suite NAME=releases. It builds that release from git's history. KUBERELAY_E2E_JOIN_RELEASE and
// KUBERELAY_E2E_BINARY name programs to use instead. make suite NAME=operator adds the slow tests, which compare
// the time of a scrape, and upgrade a state file of v0.11.0.
package releases
