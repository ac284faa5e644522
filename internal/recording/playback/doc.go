// Package playback decrypts, plays, searches and exports recordings of exec sessions, for kuberelay
// sessions. A recording is untrusted input: it reaches the output only after filtering, except with
// [ExportBinary].
package playback
