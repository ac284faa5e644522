// Package audit writes who did what as audit.k8s.io/v1 events, one JSON line
// each, to a file.
//
// A [Log] only reports that an event could not be written; the data path
// decides what follows, by this protocol. For each request that may change
// something and each upgrade, when [Log.Blocks], an event with
// [StageRequestReceived] is written before anything is sent to the cluster, and
// if Write fails, the request is refused with 503. The attempt to write is the
// only check: [Log.Healthy] is about the write before.
// Requests that only read, and events of later stages, never wait for the log
// to work.
//
// A written line is in the kernel's hands: it survives the end of the process
// but not a crash of the machine, since nothing is synced. Errors are known at
// once. A file system that hangs, as NFS may, blocks the writer, and every
// request with it; keep the log on a local disk.
package audit
