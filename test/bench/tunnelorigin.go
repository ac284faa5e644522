package main

import (
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"

	"github.com/gorilla/websocket"
	forwarding "k8s.io/apimachinery/pkg/util/portforward"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
	"k8s.io/streaming/pkg/httpstream/wsstream"
)

// sendingPods is followed by a key of payloads, and by a subresource.
const sendingPods = "/api/v1/namespaces/tunnels/pods/"

// The names of the payloads. Both are measured, because a proxy that reads data as frames of the
// wrong protocol finds an empty frame in every two zeros, and a huge one in random data.
const (
	zeros      = "zeros"
	randomData = "random"
)

const payloadSize = 1 << 20

// payloads has what each pod sends again and again.
var payloads = map[string]func() []byte{
	zeros: sync.OnceValue(func() []byte { return make([]byte, payloadSize) }),
	randomData: sync.OnceValue(func() []byte {
		b := make([]byte, payloadSize)
		_, _ = rand.NewChaCha8([32]byte{}).Read(b) // it never fails
		return b
	}),
}

// handleTunnels adds the pods that send payloads.
func handleTunnels(mux *http.ServeMux) {
	for name, payload := range payloads {
		mux.Handle(sendingPods+name+"/exec", execHandler(func(t terminal) {
			if send(t.stdout, payload(), t.stdin) == nil {
				t.succeed()
			}
		}))
		mux.Handle(sendingPods+name+"/portforward", forwardHandler(func(data httpstream.Stream) {
			_ = send(data, payload(), data) // fails only if the client is gone
		}))
	}
}

// send repeats a payload until the client's input ends.
func send(out io.Writer, payload []byte, in io.Reader) error {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(io.Discard, in) // ends with the connection at the latest
	}()
	for {
		for chunk := range slices.Chunk(payload, copySize) {
			if _, err := out.Write(chunk); err != nil {
				return err
			}
		}
		select {
		case <-ended:
			return nil
		default:
		}
	}
}

// forwardHandler serves one forwarded connection.
func forwardHandler(serve func(data httpstream.Stream)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+token {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		const expected = 2 // error, data
		opened := make(openedStreams, expected)
		var conn httpstream.Connection
		if wsstream.IsWebSocketRequest(r) {
			conn = upgradeToTunneledSPDY(w, r, opened.add)
		} else {
			conn = upgradeToSPDY(w, r, portforward.PortForwardProtocolV1Name, opened.add)
		}
		if conn == nil {
			return
		}
		defer func() { _ = conn.Close() }()
		if streams := opened.await(conn); streams != nil {
			serve(streams["data"])
			_ = streams["data"].Close()
			<-conn.CloseChan()
		}
	}
}

// upgradeToTunneledSPDY is upgradeToSPDY inside a WebSocket, with the API server's buffer sizes (KEP-4006).
func upgradeToTunneledSPDY(w http.ResponseWriter, r *http.Request, opened httpstream.NewStreamHandler) httpstream.Connection {
	upgrader := websocket.Upgrader{Subprotocols: []string{forwarding.WebsocketsSPDYTunnelingPortForwardV1}}
	ws, err := upgrader.Upgrade(w, r, nil)
	if err != nil {
		return nil
	}
	conn, _ := spdy.NewServerConnection(portforward.NewTunnelingConnection("origin", ws), opened) // a failure closes ws
	return conn
}
