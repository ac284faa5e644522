// Package hangup finds out when the peer of a connection has closed it, or has sent
// something, without a read, and so without a goroutine or a buffer for each connection.
// It needs Linux: elsewhere no connection can be watched, and its owner has to read it.
//
// Source: epoll(7), EPOLLRDHUP.
package hangup
