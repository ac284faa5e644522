// Package terminal makes what a stranger's program has written to a terminal safe for the
// reader's terminal. [Filter] keeps what draws on the screen, [Text] keeps only the text, and
// [EscapeJSON] and [Quote] spell control characters out.
package terminal
