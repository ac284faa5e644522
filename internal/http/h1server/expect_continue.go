package h1server

import "io"

// sendContinue sends 100 Continue, if the client still waits for it (RFC 9110 §10.1.1).
func (b *requestBody) sendContinue() {
	continuePending := b.holdContinue()
	defer b.releaseContinue(false)
	if continuePending {
		_, _ = io.WriteString(b.c.nc, "HTTP/1.1 100 Continue\r\n\r\n") // on error the read fails, too
	}
}

// holdContinue keeps others from writing to the connection until releaseContinue, and
// reports whether 100 Continue has still to be sent.
func (b *requestBody) holdContinue() (continuePending bool) {
	return b != nil && b.continuePending != nil && <-b.continuePending
}

func (b *requestBody) releaseContinue(continuePending bool) {
	if b != nil && b.continuePending != nil {
		b.continuePending <- continuePending
	}
}
