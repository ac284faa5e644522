package transport

import (
	"crypto/aes"
	"crypto/cipher"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// Each of these messages ends the process if memberlist gets it.
func TestARecordedMessageWithAnotherVersionIsRefused(t *testing.T) {
	tr, meter := listen(t)
	config := memberlist.DefaultLocalConfig()
	config.Transport, config.Label, config.SecretKey, config.LogOutput = tr, "mesh", make([]byte, 32), io.Discard
	config.TCPTimeout = time.Minute
	list, err := memberlist.Create(config)
	if err != nil {
		t.Fatal(err)
	}
	defer list.Shutdown()
	block, _ := aes.NewCipher(config.SecretKey)
	gcm, _ := cipher.NewGCMWithRandomNonce(block)
	downgraded := func(head string) string {
		return head + string(gcm.Seal([]byte{0}, nil, append(make([]byte, 31), 255), []byte(head+config.Label)))
	}
	const label, head = "\xf4\x04mesh", "\x0a\x00\x00\x00\x3d"
	refused := func(what string) {
		t.Helper()
		if got := soon(t, meter.refused); got != RefusedMalformed {
			t.Errorf("%s: refused as %s", what, got)
		}
	}

	_, _ = io.WriteString(dial(t, tr, "udp", "127.0.0.1"), label+downgraded(""))
	refused("a packet")

	conn := dial(t, tr, "tcp", "127.0.0.1")
	for _, b := range []byte(label + downgraded(head)) {
		_, _ = conn.Write([]byte{b})
	}
	refused("a stream")

	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	go func() {
		if conn, err := peer.Accept(); err == nil {
			defer conn.Close()
			_, _ = io.WriteString(conn, downgraded(head))
			_, _ = io.Copy(io.Discard, conn)
		}
	}()
	if _, err := list.Join([]string{peer.Addr().String()}); err == nil {
		t.Error("it has joined")
	}
	refused("an answer")
}
