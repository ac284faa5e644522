// Package nodetest follows logs, runs shells and forwards ports on a real node, through kuberelay
// and beside the same command without it. It also runs kuberelay there as the manual says: from
// deploy/kubernetes, as a sidecar, and as the kubelet's load balancer. make suite NAME=node runs it, as root.
package nodetest
