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
package audit
