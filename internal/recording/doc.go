// Package recording knows the shells (exec and attach) that run through shared listeners, and
// records them as asciicast files.
//
// A [Recorder] admits a [Shell], whose [Tap] sees the bytes of the upgraded connection before
// they pass. The tap's frame readers (websocket.go, spdy.go) find the channels in them, cast.go
// makes events of those, and file.go writes the events. A directory holds the files, and an
// index of them whose entries are chained by their hashes. [List] and [Verify] read a directory,
// with or without a daemon.
//
// The files and the index are stored data: docs/recordings.md describes them.
package recording

// FormatVersion is the version of the files and of the index's entries.
const FormatVersion = 1
