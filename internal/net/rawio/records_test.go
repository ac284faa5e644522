package rawio

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// belowTLS counts the writes that pass its Records.
type belowTLS struct {
	net.Conn
	records *Records
	writes  int
}

func (c *belowTLS) Write(p []byte) (int, error) { return c.records.Write(p) }
func (c *belowTLS) Records() *Records           { return c.records }

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// securePipe returns both ends of a connection after its handshake, and what is below the first.
func securePipe(t *testing.T) (client, server *tls.Conn, below *belowTLS) {
	t.Helper()
	near, far := net.Pipe()
	t.Cleanup(func() { near.Close(); far.Close() })
	below = &belowTLS{Conn: near}
	below.records = NewRecords(writerFunc(func(p []byte) (int, error) {
		below.writes++
		return near.Write(p)
	}))
	ca := pki.NewAuthority("a", pki.Server("a"))
	client = tls.Client(below, &tls.Config{ServerName: "a", RootCAs: ca.Pool(), DynamicRecordSizingDisabled: true})
	server = tls.Server(far, &tls.Config{Certificates: []tls.Certificate{ca.TLS()}, SessionTicketsDisabled: true})
	go server.HandshakeContext(t.Context())
	if err := client.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return client, server, below
}

func TestRecordsShareWritesAndNoneIsLeftBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server, below := securePipe(t)
		for size, want := range map[int]int{
			1: 1, recordSize: 1, recordSize + 1: 2, recordSize + 100: 1, maxHeld: 1, maxHeld + 100: 2, 8 * maxHeld: 8,
		} {
			sent, got := make([]byte, size), make([]byte, size)
			rand.NewChaCha8([32]byte{}).Read(sent)
			below.writes = 0
			go io.ReadFull(server, got)
			n, err := WriteRecords(client, sent)
			if synctest.Wait(); n != size || err != nil || below.writes != want || !bytes.Equal(got, sent) {
				t.Errorf("%d bytes: %d, %v, in %d writes, want %d; arrived: %t", size, n, err, below.writes, want, bytes.Equal(got, sent))
			}
		}
	})
}

func TestRecordsOfABrokenConnectionReachNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		broken, _, below := securePipe(t)
		client, server, _ := securePipe(t)
		below.Conn.Close()
		if _, err := WriteRecords(broken, make([]byte, 2*recordSize)); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("the error is %v, want that of the write", err)
		}
		go WriteRecords(client, make([]byte, 2*recordSize))
		if _, err := io.ReadFull(server, make([]byte, 2*recordSize)); err != nil {
			t.Error(err)
		}
	})
}
