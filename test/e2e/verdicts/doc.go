// Package verdicts compares what kuberelay status, the status page, kuberelay doctor and the alerts say with what a
// client gets. It runs real processes in front of fake API servers. KUBERELAY_E2E_LONG=1 runs all situations, also with
// the last release, and evaluates the alerts with promtool.
package verdicts
