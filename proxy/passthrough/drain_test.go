package passthrough

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// preempted is a connection whose writer gets no core for a moment after each write, as on a
// busy machine. The reader has the bytes by then, and may answer them.
type preempted struct{ net.Conn }

func (p preempted) Write(b []byte) (int, error) {
	n, err := p.Conn.Write(b)
	<-time.After(time.Millisecond)
	return n, err
}

func TestHowLongADrainWaits(t *testing.T) {
	for name, tt := range map[string]struct {
		messages    int // of the client and the server in turn
		limit, want time.Duration
	}{
		"for a pause after an answer":                   {2, time.Minute, pause},
		"longer for an answer":                          {1, time.Minute, responsePause},
		"also if the request follows an answer at once": {3, time.Minute, responsePause},
		"but not beyond its limit":                      {1, 3 * time.Second, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, toClient := net.Pipe()
				server, toServer := net.Pipe()
				c := &connection{client: preempted{toClient}, settings: &Settings{DrainLimit: tt.limit}}
				c.activity.Store(NewActivity())
				c.server = new(Server)
				c.ctx, c.end = context.WithCancelCause(t.Context())
				counter := prometheus.NewCounter(prometheus.CounterOpts{Name: "bytes_total", Help: "Bytes."})
				go c.join(toServer, 0, counter, counter)
				for i, from, to := 0, client, server; i < tt.messages; i, from, to = i+1, to, from {
					_, sendErr := io.WriteString(from, "x")
					if _, err := to.Read(make([]byte, 1)); sendErr != nil || err != nil {
						t.Fatal(sendErr, err)
					}
				}
				<-time.After(time.Second)

				began := time.Now()
				c.drain(errDrained)
				_, err := client.Read(make([]byte, 1))
				if took, why := time.Since(began), context.Cause(c.ctx); err != io.EOF || took != tt.want || !errors.Is(why, errDrained) {
					t.Errorf("%v after %v because of %v, want the drain's end after %v", err, took, why, tt.want)
				}
			})
		})
	}
}

func TestADrainHasTheLimitOfTheLatestReload(t *testing.T) {
	const atArrival = 3 * time.Second
	for name, limit := range map[string]time.Duration{"same": atArrival, "shorter": 2 * time.Second, "longer": 4 * time.Second} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &connection{server: new(Server), settings: &Settings{DrainLimit: atArrival}}
				c.ctx, c.end = context.WithCancelCause(t.Context())
				c.awaitsResponse.Store(true)
				c.server.Update(&Settings{DrainLimit: limit})

				began := time.Now()
				c.drain(errDrained)
				<-c.ctx.Done()
				if took := time.Since(began); took != limit {
					t.Errorf("the drain took %v, want %v", took, limit)
				}
			})
		})
	}
}
