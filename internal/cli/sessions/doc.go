// Package sessions decrypts, plays, searches and exports recordings of shells, for kuberelay sessions. A recording is
// a stranger's text: nothing of it reaches the output unfiltered, except with [ExportBinary].
package sessions
