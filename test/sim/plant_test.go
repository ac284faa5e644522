//go:build slow && !race

// This test is about the checkers, and the race detector would only make it slow.

package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"go.uber.org/zap"
)

// TestPlantedFaultsAreFound shows that the checkers can fail.
func TestPlantedFaultsAreFound(t *testing.T) {
	for _, test := range []struct {
		name  string
		plant plant
		found string
	}{
		{"a write without an answer is sent again", sendAgain, "write applied twice"},
		{"a watch loses an event", loseEvent, "event lost, doubled or out of order"},
		{"an answer is another client's", swapAnswer, "the answer of another request"},
	} {
		t.Run(test.name, func(t *testing.T) {
			for seed := range uint64(300) {
				s := scenarioOf(seed)
				if !s.Single || s.Calm {
					continue // what is encrypted cannot be changed, and sendAgain needs a broken connection
				}
				for _, f := range run(t, s, zap.NewNop(), test.plant).findings {
					if strings.Contains(f, test.found) {
						t.Logf("seed %d: %s", seed, f)
						return
					}
				}
			}
			t.Error("not found")
		})
	}
}

// sendAgain repeats a create whose response was cut off.
func sendAgain(l *link, p *packet) {
	if !l.from.relay || p.fate != cut || !bytes.HasPrefix(p.bytes, []byte("HTTP/1.1 201")) {
		return
	}
	_, object, _ := bytes.Cut(p.bytes, []byte("\r\n\r\n"))
	create := fmt.Sprintf("POST %s HTTP/1.1\r\nHost: simulated\r\n%s: planted/1\r\nContent-Length: %d\r\n\r\n%s", collection, requestHeader, len(object), object)
	l.net.work.Go(func() {
		c, err := l.net.dialFrom(newProcess("planted", "10.9.9.9"))(context.Background(), "tcp", l.host.address.String())
		if err != nil {
			return
		}
		defer c.Close()
		if _, err := io.WriteString(c, create); err == nil {
			_, _ = c.Read(make([]byte, 1)) // it has been processed, or the connection is broken
		}
	})
}

// loseEvent drops one in a hundred events.
func loseEvent(l *link, p *packet) {
	if l.from.relay && bytes.Contains(p.bytes, []byte(`"ADDED"`)) && l.net.draw("lose") < 0.01 {
		p.bytes = nil
	}
}

// swapAnswer gives the first client a response that is meant for the second.
func swapAnswer(l *link, p *packet) {
	if l.from.name == "c1" && bytes.HasPrefix(p.bytes, []byte("HTTP/1.1 20")) && l.net.draw("swap") < 0.01 {
		p.bytes = bytes.Replace(p.bytes, []byte(`"name":"c1-`), []byte(`"name":"c2-`), 1)
	}
}
