package recording

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/moby/spdystream/spdy"
	"golang.org/x/net/websocket"
)

// readAll reads frames in parts of a size, and returns the data up to the first error.
func readAll(r frameReader, frames []byte, size int) (data [channels]string, err error) {
	for part := range slices.Chunk(bytes.Clone(frames), size) {
		pieces, err := r.read(nil, part)
		if err != nil {
			return data, err
		}
		for _, p := range pieces {
			data[p.channel] += string(p.data)
		}
	}
	return data, nil
}

// FuzzFrameReaders: what a reader finds does not depend on where the bytes are cut.
func FuzzFrameReaders(f *testing.F) {
	all := wires()
	for i, w := range all {
		client, server := w.open()
		f.Add(uint8(i), uint8(2), slices.Concat(client, w.frame(stdin, "ls\r"), w.frame(resize, `{"Width":1,"Height":2}`)),
			slices.Concat(server, w.frame(stdout, strings.Repeat("ä", 100)), w.frame(status, exit3)))
	}
	f.Fuzz(func(t *testing.T, which, size uint8, fromClient, fromServer []byte) {
		w := all[int(which)%len(all)]
		p, err := chosenProtocol(w.webSocket(), w.header())
		must(t, err)
		read := func(size int) (data [2][channels]string, ok bool) {
			client, server := p.readers()
			var err error
			if data[0], err = readAll(client, fromClient, size); err == nil {
				data[1], err = readAll(server, fromServer, size)
			}
			return data, err == nil
		}
		whole, wholeOK := read(1 << 30)
		cut, cutOK := read(int(size) + 1)
		if wholeOK != cutOK || wholeOK && whole != cut {
			t.Fatalf("whole: %q, %v; cut: %q, %v", whole, wholeOK, cut, cutOK)
		}
	})
}

// FuzzNoInputPassesUnseenOverSPDY compares the reader with the kubelet's own.
func FuzzNoInputPassesUnseenOverSPDY(f *testing.F) {
	w := spdyWire("")
	opened, _ := w.open()
	f.Add(slices.Concat(opened, spdyFramed(&spdy.PingFrame{Id: 1}, &spdy.SettingsFrame{}, &spdy.RstStreamFrame{StreamId: 9, Status: 1}), w.frame(stdin, "id\n")))
	f.Fuzz(func(t *testing.T, frames []byte) {
		client, _ := protocol{}.readers()
		seen, err := readAll(client, frames, 1<<30)
		if err != nil {
			return
		}
		framer, err := spdy.NewFramer(io.Discard, bytes.NewReader(frames))
		must(t, err)
		var input string
		types := make(map[spdy.StreamId]string)
		for frame, err := framer.ReadFrame(); err == nil; frame, err = framer.ReadFrame() {
			switch frame := frame.(type) {
			case *spdy.SynStreamFrame:
				types[frame.StreamId] = frame.Headers.Get("Streamtype")
			case *spdy.DataFrame:
				if types[frame.StreamId] == "stdin" {
					input += string(frame.Data)
				}
			}
		}
		if !strings.HasPrefix(seen[stdin], input) {
			t.Fatalf("the kubelet reads %q, the tap %q", input, seen[stdin])
		}
	})
}

// hijacked is a connection that has the bytes of a client.
type hijacked struct {
	http.ResponseWriter
	frames []byte
}

func (h hijacked) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, _ := net.Pipe() // only closed
	return conn, bufio.NewReadWriter(bufio.NewReader(bytes.NewReader(h.frames)), bufio.NewWriter(io.Discard)), nil
}

// FuzzNoInputPassesUnseenOverAWebSocket compares the reader with the API server's own, which
// takes each fragment for a message.
func FuzzNoInputPassesUnseenOverAWebSocket(f *testing.F) {
	f.Add(slices.Concat(v5.frame(stdin, "id\n"), wsFrame(opBinary, true, "\x00a"), wsFrame(finalBit|opPing, true, ""), wsFrame(finalBit, true, "\x00b")))
	f.Add(append(wsFrame(opBinary, true, "\x04"), wsFrame(finalBit, true, "\x00id\n")...))
	f.Add(append(wsFrame(opBinary, true, "\xff"), wsFrame(finalBit, true, "\x01")...))
	f.Fuzz(func(t *testing.T, frames []byte) {
		client, _ := protocol{webSocket: true, version: 5}.readers()
		seen, err := readAll(client, frames, 1<<30)
		if err != nil {
			return
		}
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
		request.Header = http.Header{"Upgrade": {"websocket"}, "Connection": {"Upgrade"}, "Sec-Websocket-Key": {"a"}, "Sec-Websocket-Version": {"13"}}
		served, rest := false, seen[stdin]
		websocket.Server{Handler: func(conn *websocket.Conn) {
			served = true
			for message := ""; websocket.Message.Receive(conn, &message) == nil; {
				input, found := strings.CutPrefix(message, "\x00")
				if found {
					if _, rest, found = strings.Cut(rest, input); !found {
						t.Errorf("the API server reads %q, the tap %q", input, seen[stdin])
					}
				}
			}
		}}.ServeHTTP(hijacked{frames: frames}, request)
		equal(t, served, true)
	})
}

// FuzzText: output reads the same wherever it is cut, and its events cannot drive a terminal.
func FuzzText(f *testing.F) {
	f.Add([]byte("plain text, long enough\"\\\x7f\x1b\u009b\u2028€😀\xff\xe2\x82\xe2\x82\xac\xed\xa0\x80\xf0\x9f"), uint8(0))
	f.Add([]byte("\x00\x1f !#[]~\x7f\x80aaaaaaaa\tbbbbbbb\\ccccccc\""), uint8(50))
	f.Fuzz(func(t *testing.T, text []byte, size uint8) {
		c, e := cast{tty: true}, events{lines: []byte("\n")}
		for part := range slices.Chunk(text, int(size)+1) {
			must(t, c.add(&e, piece{stdout, part}))
		}
		c.finish(&e, new(Session))
		if got, want := strings.Join(eventsOf(t, string(e.lines)), ""), "o "+string([]rune(string(text))); len(text) > 0 && got != want {
			t.Fatalf("recorded %q, want %q", got, want)
		}
		if !utf8.Valid(e.lines) || bytes.ContainsFunc(e.lines, func(r rune) bool { return r < ' ' && r != '\n' || 0x7f <= r && r < 0xa0 }) {
			t.Fatalf("the file has %q", e.lines)
		}
	})
}

// FuzzPorts: no bytes of a client change on their way, or make the reader panic.
func FuzzPorts(f *testing.F) {
	frames := spdyFramed(synStream(1, "port", "80"))
	f.Add(false, frames)
	f.Add(true, wsFrame(finalBit|opBinary, true, string(frames)))
	f.Fuzz(func(t *testing.T, webSocket bool, frames []byte) {
		p := NewPorts(nil)
		p.Switched(webSocket, http.Header{webSocketField: {"SPDY/3.1+portforward.k8s.io"}})
		up, _ := p.Join(bytes.NewReader(frames), nil)
		got, err := io.ReadAll(up)
		if err != nil || !bytes.Equal(got, frames) || strings.Trim(p.String(), "0123456789,?") != "" {
			t.Fatalf("read %q, %v; ports %s", got, err, p)
		}
	})
}

func BenchmarkEscape(b *testing.B) {
	line := []byte(strings.Repeat(`2026-01-01T00:00:00Z INFO request served method=GET path="/api/v1/pods" code=200`+"\r\n", 400))
	b.Run("events", func(b *testing.B) {
		b.SetBytes(int64(len(line)))
		for buffer := []byte(nil); b.Loop(); {
			buffer = appendEscaped(buffer[:0], line)
		}
	})
	b.Run("encoding/json", func(b *testing.B) {
		b.SetBytes(int64(len(line)))
		for e := json.NewEncoder(io.Discard); b.Loop(); {
			must(b, e.Encode(string(line)))
		}
	})
}
