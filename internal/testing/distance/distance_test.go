package distance

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

const roundTrip = 100 * time.Millisecond

func TestADistantServerCostsARoundTripForTheConnectionAndOneForEachAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, near := net.Pipe()
		far, server := net.Pipe()
		defer client.Close()
		go carryLate(near, far, roundTrip)
		go io.Copy(server, server)
		for _, want := range []time.Duration{2 * roundTrip, roundTrip} {
			began := time.Now()
			io.WriteString(client, "two ")
			io.WriteString(client, "pieces")
			echo := make([]byte, len("two pieces"))
			if _, err := io.ReadFull(client, echo); err != nil || string(echo) != "two pieces" || time.Since(began) != want {
				t.Errorf("got %q, %v after %v, want the echo after %v", echo, err, time.Since(began), want)
			}
		}
	})
}
