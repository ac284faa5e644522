// Package admin is the operator's interface: the Prometheus metrics, the health
// endpoints and the status document, the HTTP server for them, and the control
// socket, which also serves them and carries out operations.
//
// It is a leaf package. [Metrics] has a method for each event that is counted. The daemon calls these
// methods from the hooks of other packages, so those packages do not depend on Prometheus. [Server]
// and [Control] get functions for the status, the readiness and the [Operations]. A Server is
// read-only; a Control carries out operations for anyone who can connect to it. The commands use a
// [Client] for both.
//
// # Exec sessions on the control socket
//
// kuberelay sessions sends POST /control/v1/sessions/ACTION, with a [SessionRequest] in JSON. These are
// the responses:
//
//   - list: sessions, the oldest first; more is true if the limit left some out; onlyRunning is
//     true if there is no recording.directory.
//   - search: a line of JSON with recordings (their number), bytes and unindexed. Then, for each
//     recording, a line with session, size and possibly error, followed by size bytes of its file.
//   - play and export: the file as it is stored at that moment.
//   - verify, whose body is empty or has one audit event on each line: checked, running, anchored
//     (the recordings that the events confirm), head, problems and notes.
//   - end: the exec session that was ended.
//
// An unknown ID gets 404, an ambiguous one 422, and a request that cannot be audited 503. Apart from
// end, 16 of these requests are served at once, and further ones get 429. A response may be read at any
// pace; a shutdown aborts it.
//
// Each of these requests writes an audit event. The commands play and export first send a list, so
// they cause two.
package admin
