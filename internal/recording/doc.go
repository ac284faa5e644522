// Package recording tracks the exec and attach sessions (each a [Shell]) that run through shared listeners, and
// records them as asciicast files.
//
// A [Recorder] admits a [Shell], whose [Tap] sees the bytes of the upgraded connection before they are
// forwarded. The tap's frame readers (websocket.go, spdy.go) split the bytes into channels, cast.go
// turns the channels' data into events, and file.go writes the events. A directory holds the files, and
// an index whose entries form a hash chain. [List] and [VerifyAll] read a directory, with or without a
// daemon.
//
// The attach of kubectl debug is listed with its container's image and command, if the container was
// started through the same process within the last hour. The index files of past days are deleted
// only when recordings are removed.
//
// # The format
//
// The files and the index are stored data; docs/recordings.md lists them. A .cast file is asciicast
// v2, with these particulars:
//
//   - The header's field kuberelay has the format's version and the session's metadata.
//   - The header's terminal size is always 80×24, and the client's real size follows as an "r"
//     event. An export moves the real size into the header.
//   - Markers ("m" events) say how the session ended.
//   - "b" events carry the start of a binary stream, as stdout:BASE64. The lines of text in such a
//     stream are also "o" or "i" events.
//   - After a crash the last line may be incomplete. An export omits that line.
//
// An entry of the index has the fields version, number, previous (the SHA-256 of the previous
// line), event and session. These are its events:
//
//   - begin and end: a session began or ended.
//   - cancel: the session did not run after all.
//   - remove: retention removed every recording whose end entry has a number up to "through".
//     "count" says how many, and "first" is the number of the entry at which the index now begins.
package recording

// FormatVersion is the version of the files and of the index's entries.
const FormatVersion = 1
