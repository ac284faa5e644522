package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"
)

// The link delays IP packets, so TCP's handshake, slow start and windows take their real time. The
// forwarder of package distance delays only bytes, and needs no network namespace.

const (
	// linkHost is the address at which every port of 127.0.0.1 is a round trip away.
	linkHost = "192.0.2.2"
	// linkQueue is how many packets can be in transit. It exceeds any TCP window of the bench.
	linkQueue = 1 << 14
	// namespaceVariable marks the process that runInNamespace has started.
	namespaceVariable = "KUBERELAY_BENCH_IN_NAMESPACE"
)

func inNamespace() bool { return os.Getenv(namespaceVariable) != "" }

// runInNamespace fills a part's table by running the bench again, in a network namespace of its own.
func (e environment) runInNamespace(ctx context.Context, t *table) error {
	file := filepath.Join(e.dir, t.Part+".json")
	cmd := exec.CommandContext(ctx, os.Args[0], "-only="+t.Part, "-json="+file,
		"-kuberelay="+e.kuberelay, "-kubectl="+e.kubectl, "-before="+e.before,
		"-rounds="+strconv.Itoa(e.rounds), "-patience="+e.patience.String(), "-duration="+e.duration.String())
	cmd.Env = append(os.Environ(), namespaceVariable+"=1", "NO_PROXY=*")
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, newNamespace()
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // it stops its proxies
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("%s: run in a network namespace, which needs root or user namespaces: %w", t.Part, err)
	}
	text, readErr := os.ReadFile(file) // if one proxy has failed, the file has the others
	if readErr != nil {
		return errors.Join(err, readErr)
	}
	return errors.Join(err, json.Unmarshal(text, &result{Tables: []*table{t}}))
}

// overLink is like distant, for a part with a link.
func (e environment) overLink() (environment, error) {
	return e.withOriginAt(acrossLink(e.origin.addrs[0]), func() {})
}

// acrossLink returns the distant address of a server on 127.0.0.1.
func acrossLink(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(linkHost, port)
}

// reflectPackets writes each IPv4 packet back to a TUN device after half a round trip, with source and
// destination address swapped, until a read fails. Client and server then both see linkHost as their
// peer. Checksums stay valid, because they do not depend on the order of words (RFC 1071).
//
// A positive rate limits the bytes a second. Large packets that would queue for half a round trip are then dropped.
func reflectPackets(device io.ReadWriter, rate int) {
	const ip = 10                                                     // the size of the virtio_net_hdr before it
	const source, destination, headerSize = ip + 12, ip + 16, ip + 20 // RFC 791
	type packet struct {
		bytes []byte
		due   time.Time
	}
	inTransit := make(chan packet, linkQueue)
	go func() {
		defer close(inTransit)
		received := make([]byte, ip+64<<10)
		var free time.Time // when the queue will be empty
		for {
			n, err := device.Read(received)
			if err != nil {
				return
			}
			queued := max(0, time.Until(free))
			if n < headerSize || received[ip]>>4 != 4 || queued > roundTrip/2 && n > 4*smallSize {
				continue
			}
			if free = time.Now().Add(queued); rate > 0 {
				free = free.Add(time.Duration(n) * time.Second / time.Duration(rate))
			}
			swapped := bytes.Clone(received[:n])
			copy(swapped[source:], received[destination:headerSize])
			copy(swapped[destination:], received[source:destination])
			inTransit <- packet{swapped, free.Add(roundTrip / 2)}
		}
	}()
	for p := range inTransit {
		time.Sleep(time.Until(p.due))
		_, _ = device.Write(p.bytes) // TCP retransmits a lost packet
	}
}
