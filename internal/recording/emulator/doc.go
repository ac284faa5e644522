// Package emulator makes an untrusted program's terminal output safe to display. [Filter] keeps only text and
// drawing sequences, and [Margin] fits the result to a wider terminal. [Text] emulates the screen and keeps
// only its text.
//
// # The text of a recording
//
//   - A line that wrapped is one line. An edited or recalled command of bash, zsh, dash or BusyBox
//     appears as it was run. If a command in BusyBox ends exactly at the margin, the first line of
//     its output is joined to it.
//   - A line that was finished stays in the text, even if the screen is cleared afterwards. A
//     full-screen program, such as vim or top, contributes each version of a row.
//   - Text that was overwritten before its line ended is left out, such as a typing error or the
//     steps of a progress bar.
//   - A line's time is that of its last change.
//   - Recorded input is not edited. The export marks it as input, and shows control keys like ^C.
package emulator
