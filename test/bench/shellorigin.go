package main

import (
	"fmt"
	"io"
	"net/http"
	"slices"

	"k8s.io/apimachinery/pkg/util/remotecommand"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
	"k8s.io/streaming/pkg/httpstream/wsstream"
)

const execPath = "/api/v1/namespaces/default/pods/web/exec"

// The keys that the origin's shell does not just echo.
const (
	keyEnter = '\r'   // prints a few lines
	keyBulk  = '!'    // prints bulkSize bytes
	keyExit  = '\x04' // ends the shell
)

const (
	bulkSize = 256 << 10
	// copySize is the most that a pod sends in one frame: the buffer of io.Copy in a container runtime.
	copySize = 32 << 10
)

var shellOutput = map[byte][]byte{keyEnter: logLines(512), keyBulk: logLines(bulkSize)}

// logLines returns so many bytes of a log on a terminal. Its colours, quotes and line ends
// need escapes in JSON.
func logLines(size int) []byte {
	var b []byte
	for i := 0; len(b) < size; i++ {
		b = fmt.Appendf(b, "2026-01-02T15:04:%02d.%03dZ \x1b[32mINFO\x1b[0m msg=\"request served\" method=GET path=/orders/%d status=200 bytes=%d\r\n",
			i/1000%60, i%1000, i*7919%100000, i*104729%9000)
	}
	return b[:size]
}

// answerTo returns what the origin's shell prints for a key.
func answerTo(key byte) []byte {
	if output, found := shellOutput[key]; found {
		return output
	}
	return []byte{key}
}

// terminal is the server's end of an exec with stdin. Only an exec with a TTY uses resize.
type terminal struct {
	stdin, resize  io.Reader
	stdout, status io.Writer
}

// execHandler upgrades with the API server's libraries, and runs a command.
func execHandler(run func(terminal)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer "+token:
			w.WriteHeader(http.StatusUnauthorized)
		case wsstream.IsWebSocketRequest(r):
			serveWebSocket(w, r, run)
		default:
			serveSPDY(w, r, run)
		}
	}
}

func serveWebSocket(w http.ResponseWriter, r *http.Request, run func(terminal)) {
	conn := wsstream.NewConn(map[string]wsstream.ChannelProtocolConfig{remotecommand.StreamProtocolV5Name: {
		Binary:   true,
		Channels: []wsstream.ChannelType{wsstream.ReadChannel, wsstream.WriteChannel, wsstream.IgnoreChannel, wsstream.WriteChannel, wsstream.ReadChannel},
	}})
	_, streams, err := conn.Open(w, r)
	if err != nil {
		return // the client has the reason
	}
	defer func() { _ = conn.Close() }()
	run(terminal{
		stdin: streams[remotecommand.StreamStdIn], resize: streams[remotecommand.StreamResize],
		stdout: streams[remotecommand.StreamStdOut], status: streams[remotecommand.StreamErr],
	})
}

func serveSPDY(w http.ResponseWriter, r *http.Request, run func(terminal)) {
	const expected = 4 // error, stdin, stdout, and resize or stderr
	opened := make(openedStreams, expected)
	conn := upgradeToSPDY(w, r, remotecommand.StreamProtocolV4Name, opened.add)
	if conn == nil {
		return
	}
	defer func() { _ = conn.Close() }()
	if streams := opened.await(conn); streams != nil {
		run(terminal{stdin: streams["stdin"], resize: streams["resize"], stdout: streams["stdout"], status: streams["error"]})
	}
}

// upgradeToSPDY returns nil after a failure, of which the client has the reason.
func upgradeToSPDY(w http.ResponseWriter, r *http.Request, protocol string, opened httpstream.NewStreamHandler) httpstream.Connection {
	if _, err := httpstream.Handshake(r, w, []string{protocol}); err != nil {
		return nil
	}
	return spdy.NewResponseUpgrader().UpgradeResponse(w, r, opened)
}

// openedStreams collects a client's streams. Its capacity is the number that the client will open.
type openedStreams chan openedStream

type openedStream struct {
	stream  httpstream.Stream
	replied <-chan struct{}
}

func (o openedStreams) add(s httpstream.Stream, replied <-chan struct{}) error {
	o <- openedStream{s, replied}
	return nil
}

// await returns all streams by their type; nil if the connection ends first.
func (o openedStreams) await(conn httpstream.Connection) map[string]httpstream.Stream {
	streams := make(map[string]httpstream.Stream)
	for range cap(o) {
		select {
		case next := <-o:
			<-next.replied
			streams[next.stream.Headers().Get("Streamtype")] = next.stream
		case <-conn.CloseChan():
			return nil
		}
	}
	return streams
}

// succeed sends the exit status 0.
func (t terminal) succeed() {
	_, _ = io.WriteString(t.status, `{"metadata":{},"status":"Success"}`)
}

// run answers keys until keyExit, or until the client is gone.
func (t terminal) run() {
	go func() { _, _ = io.Copy(io.Discard, t.resize) }() // ends with the connection
	key := make([]byte, 1)
	for {
		if _, err := io.ReadFull(t.stdin, key); err != nil {
			return
		}
		if key[0] == keyExit {
			t.succeed()
			return
		}
		for chunk := range slices.Chunk(answerTo(key[0]), copySize) {
			if _, err := t.stdout.Write(chunk); err != nil {
				return
			}
		}
	}
}
