//go:build slow

package main

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestPacketsReturnAfterHalfARoundTripWithTheirAddressesSwapped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ipv4, ipv6 = "virtio_net\x45...........", "virtio_net\x60..........."
		kernel, device := net.Pipe()
		defer kernel.Close()
		go reflectPackets(device, 0)
		began := time.Now()
		for _, packet := range []string{ipv4 + "nearaway first", ipv6 + "nearaway", ipv4, ipv4 + "nearaway second"} {
			io.WriteString(kernel, packet)
		}
		for _, want := range []string{ipv4 + "awaynear first", ipv4 + "awaynear second"} {
			got := make([]byte, 100)
			if n, err := kernel.Read(got); string(got[:n]) != want || time.Since(began) != roundTrip/2 {
				t.Errorf("got %q, %v after %v, want %q after %v", got[:n], err, time.Since(began), want, roundTrip/2)
			}
		}
	})
}
