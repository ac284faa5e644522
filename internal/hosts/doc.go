// Package hosts is the protocol between the hosts of one service and a kuberelay proxy that is
// their client: the list of hosts, its form in a kubeconfig, a host's answer to a probe, and the
// header fields by which the two hops divide the retries. docs/adr/0022-hosts.md has the reasons.
package hosts
