package transport

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// counter is a meter whose refusals can be waited for.
type counter struct {
	refused chan Refusal

	mu    sync.Mutex
	bytes map[string]int // guarded by mu
}

func (c *counter) CountBytes(direction, protocol string, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes[direction+" "+protocol] += n
}

func (c *counter) Refuse(reason Refusal) { c.refused <- reason }

func (c *counter) count(of string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes[of]
}

func listen(t *testing.T, allowed ...netip.Prefix) (*Transport, *counter) {
	t.Helper()
	c := &counter{refused: make(chan Refusal, 100), bytes: map[string]int{}}
	here := netip.MustParseAddrPort("127.0.0.1:0")
	tr, err := Listen(t.Context(), Addresses{here, here}, NewAllowList(allowed), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tr.Shutdown() })
	return tr, c
}

// dial connects to tr from an address of the loopback network.
func dial(t *testing.T, tr *Transport, network, from string) net.Conn {
	t.Helper()
	testenv.NeedAddress(t, from)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	if network == "udp" {
		dialer.LocalAddr = &net.UDPAddr{IP: net.ParseIP(from)}
	}
	conn, err := dialer.DialContext(t.Context(), network, tr.Addresses().Advertise.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// soon receives from a channel that something is about to be sent to.
func soon[T any](t *testing.T, from <-chan T) T {
	t.Helper()
	select {
	case value := <-from:
		return value
	case <-time.After(30 * time.Second):
		t.Fatal("nothing came")
		var none T
		return none
	}
}

func TestPacketsAndConnectionsReachThePeer(t *testing.T) {
	a, sent := listen(t)
	b, received := listen(t)
	if _, err := a.WriteToAddress([]byte("packet"), memberlist.Address{Addr: b.Addresses().Advertise.String()}); err != nil {
		t.Fatal(err)
	}
	if p := soon(t, b.PacketCh()); string(p.Buf) != "packet" || p.From.String() != a.Addresses().Advertise.String() {
		t.Errorf("received %q from %v", p.Buf, p.From)
	}
	out, err := a.DialAddressTimeout(memberlist.Address{Addr: b.Addresses().Advertise.String()}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := out.Write([]byte("stream")); err != nil {
		t.Fatal(err)
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}
	in := soon(t, b.StreamCh())
	defer in.Close()
	if got, err := io.ReadAll(in); err != nil || string(got) != "stream" {
		t.Errorf("received %q, %v", got, err)
	}
	if sent.count("sent udp") != 6 || sent.count("sent tcp") != 6 || received.count("received udp") != 6 || received.count("received tcp") != 6 {
		t.Errorf("counted %v and %v", sent.bytes, received.bytes)
	}
}

func TestPacketsThatNoPeerSendsAreRefused(t *testing.T) {
	tr, c := listen(t, netip.MustParsePrefix("127.0.0.1/32"))
	for name, packet := range map[string]struct {
		from string
		size int
		want Refusal
	}{
		"from another network": {"127.0.0.9", 1, RefusedNetwork},
		"empty":                {"127.0.0.1", 0, RefusedMalformed},
		"too long":             {"127.0.0.1", maxPacket + 1, RefusedOversize},
	} {
		if _, err := dial(t, tr, "udp", packet.from).Write(make([]byte, packet.size)); err != nil {
			t.Fatal(err)
		}
		if got := soon(t, c.refused); got != packet.want {
			t.Errorf("%s: refused as %s, want %s", name, got, packet.want)
		}
	}
}

func TestConnectionsFromOtherNetworksAreClosed(t *testing.T) {
	tr, c := listen(t, netip.MustParsePrefix("127.0.0.1/32"))
	conn := dial(t, tr, "tcp", "127.0.0.9")
	if got := soon(t, c.refused); got != RefusedNetwork {
		t.Errorf("refused as %s", got)
	}
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("the connection is open")
	}
}

func TestOneHostCannotTakeAllConnections(t *testing.T) {
	tr, c := listen(t)
	var taken []net.Conn
	for range maxStreamsPerHost {
		dial(t, tr, "tcp", "127.0.0.9")
		taken = append(taken, soon(t, tr.StreamCh()))
	}
	dial(t, tr, "tcp", "127.0.0.9")
	if got := soon(t, c.refused); got != RefusedStreams {
		t.Errorf("one connection too many was refused as %s", got)
	}
	dial(t, tr, "tcp", "127.0.0.1")
	taken = append(taken, soon(t, tr.StreamCh()))
	for _, conn := range taken {
		for range 2 { // The second call must not free a second place.
			_ = conn.Close()
		}
	}
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.open != 0 || len(tr.hosts) != 0 {
		t.Errorf("after all were closed, %d connections of %d hosts are counted", tr.open, len(tr.hosts))
	}
}

func TestSilentConnectionIsNotAnError(t *testing.T) {
	tr, _ := listen(t)
	if err := dial(t, tr, "tcp", "127.0.0.1").Close(); err != nil {
		t.Fatal(err)
	}
	conn := soon(t, tr.StreamCh())
	defer conn.Close()
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, ErrSilent) {
		t.Errorf("read: %v", err)
	}
}

func TestReadingFromAConnectionIsBounded(t *testing.T) {
	tr := &Transport{meter: &counter{bytes: map[string]int{}}}
	ours, theirs := net.Pipe()
	conn := tr.wrap(ours, func() {})
	done := make(chan struct{})
	go func() {
		defer close(done)
		for chunk := make([]byte, 64<<10); ; {
			if _, err := theirs.Write(chunk); err != nil {
				return
			}
		}
	}()
	read, buffer := 0, make([]byte, 100_000)
	var err error
	for err == nil {
		var n int
		n, err = conn.Read(buffer)
		read += n
	}
	if read != maxStream {
		t.Errorf("%d bytes were read, want %d", read, maxStream)
	}
	_ = conn.Close()
	<-done
}

func TestListenOnAnAddressInUse(t *testing.T) {
	tr, _ := listen(t)
	if _, err := Listen(t.Context(), tr.Addresses(), tr.allowed, tr.meter); err == nil || !MayPass(err) {
		t.Errorf("error %v, may pass: %v", err, MayPass(err))
	}
}
