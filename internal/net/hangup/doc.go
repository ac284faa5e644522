// Package hangup finds out when the peer of a connection has closed it, without a
// read, and so without a goroutine or a buffer for each connection. It needs Linux:
// elsewhere no connection can be watched, and its owner has to read it.
//
// Source: epoll(7), EPOLLRDHUP.
//
// # Other systems
//
// Without the poller, an idle watch takes more memory, and over HTTP/2 a write that begins just as the server
// closes the connection is slightly more likely to get 502.
//
// # TLS
//
// On Linux, a quiet watch over HTTP/1.1 ends when the client closes its socket, not when it only sends TLS's
// close_notify. Python's asyncio therefore takes up to 30 s to close such a watch.
package hangup
