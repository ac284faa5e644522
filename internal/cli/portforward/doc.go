// Package portforward is the work behind kuberelay forward: local ports that lead to pods
// and stay open while API servers and pods come and go.
//
// It speaks kubectl's protocol with client-go's libraries: k8s.io/streaming, moby/spdystream and
// gorilla/websocket. client-go's tools/portforward is not imported: it links k8s.io/api,
// can only dial TCP, and closes its ports and its session when one connection fails.
//
// A [Target] says where to look for a pod (lookup.go), kubectl's rules choose the pod and
// the port (pods.go, ports.go), and the target's tracker remembers the answer for a second
// (tracker.go). All connections to a pod share one session, or a few while clients are slow
// (session.go, pool.go).
//
// Nothing is read from a client before the pod's node has accepted its streams, so
// that a connection can be tried again until then, and never afterwards (connection.go,
// streams.go, transfer.go). After a failed connection, the session is checked (blocked.go).
package portforward
