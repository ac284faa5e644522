// Package httpclient sends requests to one upstream. Its [Transport] owns the connections of both protocols:
// a pool for HTTP/1.1, and those of package h2client. choice.go chooses the connection for each request; see
// docs/adr/0003.
//
// These are the main differences from net/http.Transport:
//
//   - An HTTP/1.1 connection has no goroutines of its own. The caller's goroutine writes the request and
//     reads the response, which saves four context switches a request. A connection is checked for EOF and
//     unsolicited bytes when it leaves the pool, and not by a background reader.
//   - Both protocols are used with the same server, depending on the request.
//   - Requests avoid connections that may be dead, and queue if the server limits connections.
//   - An HTTP/1.1 connection sends keepalive bytes while it waits for a slow response.
//   - An error says how much of the request the server can have seen.
//
// A request looks like this:
//
//	t := httpclient.New(httpclient.Options{Address: "10.0.0.11:6443", TLS: tlsConfig})
//	defer t.Close()
//	resp, err := t.Do(ctx, &httpclient.Request{
//		Method: "GET", Target: "/api/v1/pods?limit=5", Host: "10.0.0.11:6443", Header: header,
//	})
//	// err is always an *httpclient.Error: Phase, Reused, Written and Received say
//	// what the upstream can have seen of the request.
//	defer resp.Body.Close()
//	io.CopyBuffer(w, resp.Body, buf)
//
// A request that an HTTP/2 server reports as unprocessed is sent again.
// Nothing else is retried, followed, compressed or added here: the caller's bytes
// of path and query go upstream as they are, and an error says enough for the
// caller to decide about another attempt.
//
// Entry points:
//
//   - [Transport.Do]: one request, one response; the fast path.
//   - [Transport.Watch]: a watch or a followed log, over HTTP/2 if possible.
//   - [Transport.Upgrade]: a request for another protocol, on a connection of
//     its own; 101 hands the connection over.
//   - [Transport.CloseConnections]: closes all connections, even busy and upgraded
//     ones (the upstream is down).
//   - [Transport.Close]: retires the transport (its TLS identity changed);
//     requests in flight finish.
//   - [ProxyDial]: an Options.Dial through an HTTP, HTTPS or SOCKS5 proxy.
package httpclient
