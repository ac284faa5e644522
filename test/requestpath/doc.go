// Package requestpath tests the request path from outside, with a daemon in front of fake API servers.
// It gives make test the main cases of forwarding, failover, resumed streams, refusals and retried
// writes, and the kubeconfig's settings on every kind of connection. The rarer cases belong
// to the tests below proxy, many of which have the tag slow.
package requestpath
