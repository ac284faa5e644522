package h1

import "io"

// ask sends 100 Continue, if the client still waits for it (RFC 9110 §10.1.1).
func (b *requestBody) ask() {
	unasked := b.holdContinue()
	defer b.releaseContinue(false)
	if unasked {
		_, _ = io.WriteString(b.c.nc, "HTTP/1.1 100 Continue\r\n\r\n") // on error the read fails, too
	}
}

// holdContinue keeps others from writing to the connection until releaseContinue, and
// reports whether 100 Continue has still to be sent.
func (b *requestBody) holdContinue() (unasked bool) {
	return b != nil && b.unasked != nil && <-b.unasked
}

func (b *requestBody) releaseContinue(unasked bool) {
	if b != nil && b.unasked != nil {
		b.unasked <- unasked
	}
}
