// Package autostart has the user's systemd run kuberelay proxy for a kubeconfig's
// context, from the first request on, and adds a context that points at the proxy.
//
// The proxy keeps using the original context. What has been set up is recorded in the
// first line of the socket unit, and nowhere else.
package autostart
