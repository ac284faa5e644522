package errorstream

import (
	"encoding/base64"
	"io"
	"net/http"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/frame"
)

// The channels of a WebSocket session, by the number with which each message begins.
const (
	stderrChannel = 2
	errorChannel  = 3
)

// WebSocket follows the server's messages in a session over WebSocket. It is the writer for the server's bytes, and
// changes none of them.
type WebSocket struct {
	client   io.Writer
	protocol string
	stderr   bool
	frames   frame.WebSocket
}

// FollowWebSocket returns the writer that a session uses in place of its client's connection. h is the header of the
// 101, and stderr is true if the client has asked for that stream.
func FollowWebSocket(client io.Writer, h http.Header, stderr bool) *WebSocket {
	return &WebSocket{client: client, protocol: h.Get("Sec-Websocket-Protocol"), stderr: stderr}
}

func (w *WebSocket) Write(p []byte) (int, error) {
	n, err := w.client.Write(p)
	w.frames.Advance(p[:n])
	return n, err
}

// Fail sends the client the [Reason] on stderr and on the error channel, unless it has a part of a message, or the
// server has ended the session. It reports whether it has sent it. Call it after the last write.
//
// No close frame follows, because the Python client takes any for the end of a complete output. Without one, client-go
// reports only the lost connection, so kubectl's user needs the copy on stderr.
func (w *WebSocket) Fail(cause error) bool {
	first := w.frames.FirstByte()
	exited := first == errorChannel || first == '0'+errorChannel
	if exited || w.frames.Closed() || w.frames.InMessage() {
		return false
	}
	var frames []byte
	if w.stderr {
		frames = w.message(stderrChannel, []byte(message.OneLine(Reason(cause))+"\n"))
	}
	status := []byte(Reason(cause))
	if strings.HasPrefix(w.protocol, "v4.") || strings.HasPrefix(w.protocol, "v5.") {
		status = Failure(cause)
	}
	_, err := w.client.Write(append(frames, w.message(errorChannel, status)...))
	return err == nil
}

func (w *WebSocket) message(channel byte, data []byte) []byte {
	if strings.Contains(w.protocol, "base64.") {
		return frame.Message(true, base64.StdEncoding.AppendEncode([]byte{'0' + channel}, data))
	}
	return frame.Message(false, append([]byte{channel}, data...))
}
