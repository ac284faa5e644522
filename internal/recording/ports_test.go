package recording

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/moby/spdystream/spdy"
)

func TestPortsOfAPortForward(t *testing.T) {
	frames := spdyFramed(synStream(1, "port", "80"), synStream(3, "port", "80"), &spdy.DataFrame{StreamId: 3, Data: []byte("GET /")}, synStream(5, "port", "x"), synStream(7, "port", "5432"))
	var tunnelled []byte
	for part := range slices.Chunk(frames, 11) {
		tunnelled = append(tunnelled, wsFrame(finalBit|opBinary, true, string(part))...)
	}
	var scan []spdy.Frame
	var noted []string
	for port := range 2 * maxPorts {
		scan, noted = append(scan, synStream(spdy.StreamId(2*port+1), "port", strconv.Itoa(port))), append(noted, strconv.Itoa(port))
	}
	for name, c := range map[string]struct {
		protocol string // of a WebSocket
		frames   []byte
		want     string
	}{
		"SPDY":                {"", frames, "80,5432"},
		"SPDY in a WebSocket": {"SPDY/3.1+portforward.k8s.io", tunnelled, "80,5432"},
		"malformed":           {"", append(bytes.Clone(frames), "\x80\x09\x00\x01\x00\x00\x00\x00more"...), "80,5432,?"},
		"a scan":              {"", spdyFramed(scan...), strings.Join(noted[:maxPorts], ",") + ",?"},
	} {
		t.Run(name, func(t *testing.T) {
			p := NewPorts(nil)
			equal(t, p.Switched(c.protocol != "", http.Header{webSocketField: {c.protocol}}), true)
			up, _ := p.Join(iotest.OneByteReader(bytes.NewReader(c.frames)), nil)
			got, err := io.ReadAll(up)
			must(t, err)
			equal(t, got, c.frames)
			equal(t, p.String(), c.want)
			equal(t, p.Explain(io.EOF), false)
		})
	}
}

func TestOldWebSocketClientsNameTheirPortsInTheQuery(t *testing.T) {
	p := NewPorts(url.Values{"ports": {"80,443", "8080"}})
	equal(t, p.Switched(true, http.Header{webSocketField: {"v4.channel.k8s.io"}}), false)
	equal(t, p.String(), "80,443,8080")
}
