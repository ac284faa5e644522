// Package errorstream makes an exec or attach fail if it is cut.
//
// A command's result is a Status on the session's error stream. client-go takes a lost SPDY connection for the
// end of every stream, and an empty error stream for success. So a [Stream] sends one space there as soon as the
// server has accepted the stream. In front of a Status, the space is valid JSON. Alone it is not, so the client fails
// even if kuberelay is killed. Over WebSocket, a lost connection is an error, and a [WebSocket] only adds the reason.
// See docs/adr/0053.
//
// Source: k8s.io/client-go, tools/remotecommand/{errorstream,v4}.go.
package errorstream
