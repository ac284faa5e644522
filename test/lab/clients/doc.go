// Package clients runs other people's programs through kuberelay, on a real
// control plane: once through kuberelay proxy, and once through kuberelay serve
// with TLS, a token, impersonation and the default limits. While a program is at
// work, the API server that serves it is killed.
//
// The programs are configured by the recipes of docs/clients.md, which the tests
// read from that file, replacing its addresses with their own.
//
// The tests of kuberelay login follow docs/login.md in the same way. Their
// issuer is the npm package oidc-provider, and one login runs in Chromium.
// TestClientsOfATeam follows docs/login.md on two clusters and two hosts, and
// checks by the audit logs that five clients reach only their context's cluster.
// TestClientsOfATeamBehindOneName puts HAProxy and nginx in front of such hosts.
//
//	make suite NAME=clients ARGS=-run=ClientLogin                # the logins
//	make suite NAME=clients ARGS="-run='UnderRun|MCP|Sandbox'"   # programs under kuberelay run
//
// With -short, only the tests run that need nothing but the lab and Debian's
// packages, which hack/clients.sh installs. programs_test.go says where the
// other programs come from.
//
// # When the server is killed
//
//   - Helm 4.2: during install, upgrade and rollback.
//   - k9s 0.50 and stern 1.34: while following a log.
//   - kustomize 5.8: between two server-side applies.
//   - OpenTofu 1.11 with providers 3.1: halfway through an apply.
//   - Prometheus 2.34: while discovering and scraping.
//   - gitops-engine 0.7: while synchronizing.
//   - kube-controller-manager and kube-scheduler 1.34, and controller-runtime: under load; they
//     keep their leases.
//   - client-go 0.23, 0.30 and 0.37, Python 22.6, JavaScript 1.4, curl and socat: during a watch.
//   - GitHub and GitLab jobs, through serve only: between two jobs.
//   - The AWS CLI, through proxy only: during a watch.
//
// make suite NAME=conformance runs Kubernetes' conformance tests of sig-api-machinery, except those
// of webhooks and the aggregator, directly and through both modes.
package clients
