// Package listen opens the sockets that clients connect to: TCP, Unix sockets
// on a path or in Linux's abstract namespace, and those that systemd passes.
//
// # Sockets of a unit
//
// A listener at systemd:NAME gets all of that unit's sockets, except those whose address another listener or the
// relay has. If none is left, the configuration is rejected. A reload does not give it the socket of a deleted
// listener, which stops responding until a restart. The mode of an inherited Unix socket is never changed.
package listen
