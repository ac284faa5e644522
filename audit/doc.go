// Package audit writes who did what as audit.k8s.io/v1 events, one JSON line
// each, to a file.
//
// A [Log] only reports that an event could not be written; the data path decides what happens next. If
// [Log.Blocks] is true, the data path writes a [StageRequestReceived] event for each mutating request
// and each upgrade before it sends anything to the cluster, and refuses the request with 503 if Write
// fails. It must not check [Log.Healthy] instead, which describes only the previous write. Reads are
// treated the same way only if [Log.BlocksReads] is true. Events of later stages never wait for the
// log to recover.
//
// Lines are written to the kernel but not synced, so they survive the end of the process but not a
// crash of the machine. Write errors are reported immediately. A file system that hangs, as NFS may,
// blocks the writer and with it every request, so keep the log on a local disk.
//
// # Names of created objects
//
// A create's ResponseComplete event has the objectRef.name from its JSON or protobuf body, cut after 253 bytes. It
// has none with generateName, YAML or CBOR, if the request is refused before its body is read, or if a body over 16
// KiB is streamed, as with a caller credential. Then find the name by the auditID in the API server's audit log. As
// there, a server-side apply that creates an object is a patch with the code 201, and a dry run has dryRun in its
// requestURI.
//
// # Decisions
//
// If permission is denied, the last event says forbid even if RequestReceived said allow after the first check.
// That includes a missing second verb, and a client that loses access before a write is sent, or before a read's
// response begins.
//
// # Repeated refusals
//
// Requests over a limit share an event by client or person, from the first. Those refused before a rate limit
// applies share one by listener, address, local user, authenticated credential and reason, from the 101st until
// there is none for 100 s. The event describes the first request, and is written when the second ends. Different
// addresses never share one, because that could hide token guessing. At most 4,096 sources are counted.
//
// # Reads while the log fails
//
// Listing grants, access requests or clusters counts as a read. So does kuberelay credential, because local users
// need its token to read. The regular log then says "issued a token without an audit event", at most every 10 s for
// each user.
package audit
