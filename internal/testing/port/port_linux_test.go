package port

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestAReservedPortIsGivenToNobodyElse(t *testing.T) {
	// With this many, chance alone would give some port twice.
	given := make(map[string]bool)
	for range 500 {
		address := Reserve(t)
		if given[address] {
			t.Fatalf("%s was given twice", address)
		}
		given[address] = true
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
		if _, err := net.Dial("tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("dial: %v, want it refused", err)
		}
	}
}
