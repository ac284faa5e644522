package testdaemon

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// PortForward is the path of an upgrade that the default filter accepts.
const PortForward = "/api/v1/namespaces/x/pods/p/portforward"

// Verbatim answers over HTTP/1.1 with exactly these bytes, and closes the connection.
func Verbatim(raw string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			return
		}
		if r.ProtoMajor == 2 {
			translate(w, r, raw)
			return
		}
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, raw) // the client may be gone
	})
}

// translate sends an HTTP/1.1 response over HTTP/2. If it is malformed, translate closes the connection.
func translate(w http.ResponseWriter, r *http.Request, raw string) {
	resp, err := http.ReadResponse(bufio.NewReader(strings.NewReader(raw)), r)
	if err != nil {
		fakeapi.Hangup().ServeHTTP(w, r)
		return
	}
	defer resp.Body.Close()
	resp.Header.Del(resp.Header.Get("Connection"))
	maps.Copy(w.Header(), resp.Header)
	w.WriteHeader(resp.StatusCode)
	_, _ = io.Copy(w, resp.Body) // the client may be gone
	for name, values := range resp.Trailer {
		w.Header().Add("Trailer", name)
		w.Header()[name] = values
	}
}

// AnswerWith answers with a status code and a JSON body.
func AnswerWith(code int, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		_, _ = io.WriteString(w, body)
	})
}

// StaysOpen answers with the beginning of a body that does not end.
func StaysOpen(contentType, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", contentType)
		_, _ = io.WriteString(w, body)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
}

// MustJSON encodes v.
func MustJSON(t testing.TB, v any) []byte {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// EchoThroughTunnel upgrades a connection, sends the bytes, and returns an error unless the
// greeting and the same bytes come back.
func EchoThroughTunnel(r *Relay, path, greeting string, sent []byte) error {
	conn, err := testnet.Dialer(r.T)(r.T.Context(), "tcp", strings.TrimPrefix(r.URL, "http://"))
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	written := make(chan error, 1)
	go func() {
		_, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: x\r\nSec-WebSocket-Version: 13\r\n\r\n", path)
		if err == nil {
			_, err = conn.Write(sent)
		}
		written <- err
	}()
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusSwitchingProtocols {
		return fmt.Errorf("HTTP %d", resp.StatusCode)
	}
	got := make([]byte, len(greeting)+len(sent))
	if n, err := io.ReadFull(in, got); err != nil {
		return fmt.Errorf("%d of %d bytes: %w", n, len(got), err)
	}
	if string(got[:len(greeting)]) != greeting || !bytes.Equal(got[len(greeting):], sent) {
		return fmt.Errorf("the bytes differ from what was sent")
	}
	return <-written
}
