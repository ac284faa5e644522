// Package terminal makes what a stranger's program has written to a terminal safe for the
// reader's terminal. [Filter] keeps what draws on the screen, and [Margin] fits that to a wider
// terminal. [Text] emulates the screen and keeps only its text. [EscapeJSON] and [Quote] spell
// control characters out.
package terminal
