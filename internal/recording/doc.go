// Package recording knows the shells (exec and attach) that run through shared listeners, and
// records them as asciicast files.
//
// A [Recorder] admits a [Shell], whose [Tap] sees the bytes of the upgraded connection before
// they pass. The tap's frame readers (websocket.go, spdy.go) find the channels in them, cast.go
// makes events of those, and file.go writes the events. A directory holds the files, and an
// index of them whose entries are chained by their hashes. [List] and [Verify] read a directory,
// with or without a daemon.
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
//   - The header's field kuberelay has the format's version and the shell's metadata.
//   - The header's terminal size is always 80×24, and the client's real size follows as an "r"
//     event. An export moves the real size into the header.
//   - Markers ("m" events) say how the shell ended.
//   - "b" events carry a binary stream, as stdout:BASE64.
//   - After a crash the last line may be incomplete. An export omits that line.
//
// An entry of the index has the fields version, number, previous (the SHA-256 of the previous
// line), event and session. These are its events:
//
//   - begin and end: a shell began or ended.
//   - cancel: the shell did not run after all.
//   - remove: count recordings were removed, which are all those whose end entry has a number up to
//     through. The index now begins at the entry with the number first.
package recording

// FormatVersion is the version of the files and of the index's entries.
const FormatVersion = 1
