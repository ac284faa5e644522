// Package stream keeps a client's watch or followed log going while the API servers behind it come
// and go.
//
// The package does no network I/O. It decides which query goes to the next API server, which bytes
// of the response the client gets, and whether the stream can be resumed at all without losing,
// repeating or reordering an event or a line. The caller sends the requests, reads the responses
// and writes to the client.
//
// # Followed logs
//
// An API server that loses its kubelet ends a log cleanly, as if the container had ended. So the log's last
// lines are requested again before the client gets the end. If those are too long to compare, as a last line
// of more than about 140 kB is, the end comes two seconds later. While the pod's status says that the container
// is running, the end is held back for at most 5 s, and that request is repeated. With --tail=0, --since or
// --since-time, the last four lines are read beforehand, to know where the client's log starts. If the container
// has no line at all, the pod is read before the log is resumed, to notice a restart.
//
// Unless the client asks for time stamps, the log's first bytes are read too, to find out whether the node adds
// time stamps as a kubelet does: see [Log.HeadQueries]. If it does not, the log is passed on unchanged.
//
// The client gets an error in these cases:
//
//   - The kubelet or all API servers are unreachable for more than 30 s. That includes a node that
//     goes away after the container's end, but before the pod's status shows it.
//   - The log was rotated, and is interrupted before the client has lines with two different time
//     stamps from the new file. The error comes after at most 10 s.
//   - The client may no longer read the log. It then also gets an error at the log's normal end.
//   - The container restarts twice, or the pod is deleted or replaced, while the log is
//     interrupted. A slow client is also too late if a new pod of the same name runs by the time it
//     reaches the end.
//   - The log is interrupted before its first line and within its first second, or while the client
//     has only one line of --tail that repeats the line before.
//   - The container has no line yet, and the API server does not let the client get the pod.
//   - The log has the parameter stream, or its node does not add a kubelet's time stamps, and the API
//     server is lost.
//
// In these cases the client gets a clean end, as it would without kuberelay:
//
//   - The kubelet is lost again during each request for the last lines, before the container has
//     written another one. That is a single request if the client may not get the pod, and at most
//     two if it is throttled.
//   - The pod is deleted between the loss of the kubelet and the moment at which a slow client has
//     read that far.
//   - The log has the parameter stream, or its node does not add a kubelet's time stamps, and the node
//     is lost.
//
// If the container has no line yet, and writes enough for a rotation while the log is interrupted,
// the client gets the log without its beginning.
package stream
