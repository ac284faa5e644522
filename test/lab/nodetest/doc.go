// Package nodetest follows logs, runs shells and forwards ports on a real node, through kuberelay
// and beside the same command without it. make node runs it, as root.
package nodetest
