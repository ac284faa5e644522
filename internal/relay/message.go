package relay

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
)

// The protocol, inside TLS:
//
//	request   version (1 byte), cluster, server; each name has its length (2 bytes) before it
//	response  version (1 byte), a Refusal (1 byte)
//
// After the response Accepted, all bytes are the API server's. A request with two empty names asks only
// whether the caller is accepted.
const (
	version = 1
	maxName = 512 // bytes
)

// request is the one message of a caller.
type request struct{ cluster, server string }

var (
	errVersion   = errors.New("another version of the relay's protocol")
	errMalformed = errors.New("a name is too long, or is not visible ASCII")
)

func (q request) encode() []byte {
	b := []byte{version}
	for _, name := range []string{q.cluster, q.server} {
		b = binary.BigEndian.AppendUint16(b, uint16(min(len(name), maxName+1))) // the peer refuses what is too long
		b = append(b, name...)
	}
	return b
}

// readRequest reads a request, and not a byte more.
func readRequest(r io.Reader) (q request, err error) {
	var v [1]byte
	if _, err := io.ReadFull(r, v[:]); err != nil {
		return q, err
	}
	if v[0] != version {
		return q, errVersion
	}
	if q.cluster, err = readName(r); err == nil {
		q.server, err = readName(r)
	}
	return q, err
}

func readName(r io.Reader) (string, error) {
	var length uint16
	if err := binary.Read(r, binary.BigEndian, &length); err != nil {
		return "", err
	}
	if length > maxName {
		return "", errMalformed
	}
	name := make([]byte, length)
	if _, err := io.ReadFull(r, name); err != nil {
		return "", err
	}
	if strings.ContainsFunc(string(name), func(c rune) bool { return c < ' ' || c > '~' }) {
		return "", errMalformed
	}
	return string(name), nil
}

// readResponse returns nil if the peer has accepted the request.
func readResponse(r io.Reader) error {
	var response [2]byte
	switch _, err := io.ReadFull(r, response[:]); {
	case err != nil:
		return err
	case response[0] != version:
		return errVersion
	case Refusal(response[1]) != Accepted:
		return fmt.Errorf("refused: %s", Refusal(response[1]).advice())
	}
	return nil
}

// Refusal is why a relay rejects a connection. The numbers are part of the protocol.
type Refusal uint8

// The refusals. The values after refusedVersion are never sent, because the caller has no TLS connection yet.
const (
	Accepted Refusal = iota
	NotInPool
	SecondHop
	Unreachable
	Unencrypted
	refusedConnections
	refusedMalformed
	refusedVersion
	refusedNetwork
	refusedHandshakes
	refusedHandshake
	refusedNoCertificate
	refusedCertificate
)

// refusals has each refusal's metric label and its message for operators.
var refusals = [...]struct{ reason, advice string }{
	NotInPool:            {"not_in_pool", "the peer does not have this server in a cluster of this name"},
	SecondHop:            {"second_hop", "the peer would itself go through a peer"},
	Unreachable:          {"unreachable", "the peer does not reach this server"},
	Unencrypted:          {"unencrypted", "the server is configured with http://, so the peer could read the credential"},
	refusedConnections:   {"connections", "the peer has too many relayed connections"},
	refusedMalformed:     {"malformed", "the request is malformed, or did not arrive in time"},
	refusedVersion:       {"version", "the peer speaks " + errVersion.Error()},
	refusedNetwork:       {"network", "the caller is not in gossip.allowedCIDRs"},
	refusedHandshakes:    {"handshakes", "there are too many unfinished handshakes"},
	refusedHandshake:     {"handshake", "the TLS 1.3 handshake failed, or did not end in time"},
	refusedNoCertificate: {"no_certificate", "the caller has no certificate"},
	refusedCertificate:   {"certificate", "the caller's certificate is not accepted"},
}

func (r Refusal) advice() string {
	if int(r) >= len(refusals) {
		return fmt.Sprintf("reason %d, which this release does not know", r)
	}
	return refusals[r].advice
}
