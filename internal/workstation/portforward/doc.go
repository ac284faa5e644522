// Package portforward implements kuberelay forward: local ports that lead to pods, and stay open while API
// servers and pods come and go.
//
// It speaks kubectl's protocol with client-go's libraries: k8s.io/streaming, moby/spdystream and
// gorilla/websocket. client-go's tools/portforward is not imported: it links k8s.io/api,
// can only dial TCP, and closes its ports and its session when one connection fails.
//
// A [Target] says where to look for a pod (lookup.go), kubectl's rules choose the pod and
// the port (pods.go, ports.go), and the target's tracker remembers the response for a second
// (tracker.go). All connections to a pod share one session, or a few while clients are slow
// (session.go, pool.go).
//
// Nothing is read from a client before the pod's node has accepted its streams, so
// that a connection can be tried again until then, and never afterwards (connection.go,
// streams.go, transfer.go). After a failed connection, the session is checked (blocked.go).
//
// # Rules
//
//   - Nothing is watched, and at most 30 requests a second are sent. At most three idle sessions
//     are kept.
//   - A client that stops reading stalls its session. After 2 s, a new connection uses another
//     session, of which a pod has at most three. If all three are stalled, it waits until one of
//     the clients reads or leaves. While a connection waits, no byte is lost or sent twice.
//   - A container runtime with the streaming library of Kubernetes 1.31 or older may stop reading a
//     session after a connection has failed. To detect that, five streams that name no port are
//     opened after a failure, at most once a second. The node rejects these streams and may log
//     that; they do not reach the pod.
//   - When a pod responds and then resets the connection, the client gets the whole response first,
//     unless it reads nothing for a minute. On Linux, the client then gets a reset. On other
//     systems a reset could discard data, so the connection ends normally, as with kubectl.
//
// make suite NAME=forward injects faults for three minutes, and counts the connections that succeed
// through kuberelay forward and through kubectl port-forward.
package portforward
