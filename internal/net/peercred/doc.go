// Package peercred asks the kernel which user is at the other end of an accepted
// connection: by SO_PEERCRED on a Unix socket, by an exact sock_diag lookup on
// a TCP connection that cannot have come from another machine.
//
// The uid is that of the process that created the socket at the other end. A
// process that hands its socket on, and a forwarder (ssh -L, a local reverse
// proxy), count as the process that created the socket, not as the one that
// uses it.
//
// What the kernel reports about a TCP socket can mislead in three ways. In each
// case, this package returns an unknown peer, never a wrong one:
//
//   - A socket that its process has closed is reported with uid 0 and inode 0.
//   - The port may belong to another process by the time of the lookup. A client may send
//     a request, reset the connection while it waits to be accepted, and leave
//     the port to the next one. So our own end is looked up, too, after the
//     client's: only if the kernel still finds that very socket (by its cookie)
//     between these addresses is the socket at the other end its peer.
//     That also refuses a listener inherited from another network namespace,
//     in which other sockets may have the same addresses.
//   - A uid that this process's user namespace does not map is reported as the
//     overflow uid, 65534.
package peercred
