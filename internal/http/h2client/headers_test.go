package h2client

import (
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/http2/hpack"
)

func TestValuesOfAllLengthsAreDecodedAsSent(t *testing.T) {
	decoder := hpack.NewDecoder(tableSize, nil)
	var block headerBlock
	for i, length := range []int{0, 1, 126, 127, 128, 254, 255, 256, 127 + 1<<14 - 1, 127 + 1<<14, 1 << 20} {
		name, value := "X-"+strings.Repeat("Zz", min(length, 200)), strings.Repeat("\xff", length)
		block.encode(&Request{Target: "/", Host: "a", Header: http.Header{name: {value}}}, i == 0)
		fields, err := decoder.DecodeFull(block.bytes)
		want := hpack.HeaderField{Name: strings.ToLower(name), Value: value, Sensitive: true}
		if err != nil || len(fields) != 5 || fields[4] != want {
			t.Fatalf("a value of %d bytes: %d fields, %v", length, len(fields), err)
		}
		size := uint64(0)
		for _, f := range fields {
			size += uint64(f.Size())
		}
		if block.size != size {
			t.Errorf("the block counts as %d bytes, and at the server as %d", block.size, size)
		}
	}
}

func TestALongTokenFitsWithinTheLimitOfNginx(t *testing.T) {
	const limit = 8 << 10 // large_client_header_buffers
	token := "Bearer " + base64.RawURLEncoding.EncodeToString([]byte(strings.Repeat(`"platform-team",`, 420)))
	var block headerBlock
	block.encode(&Request{Target: "/", Host: "a", Header: http.Header{"Authorization": {token}}}, true)
	if len(token) <= limit || len(block.bytes) > limit {
		t.Errorf("a token of %d bytes is sent in a block of %d", len(token), len(block.bytes))
	}
	fields, err := hpack.NewDecoder(tableSize, nil).DecodeFull(block.bytes)
	if want := (hpack.HeaderField{Name: "authorization", Value: token, Sensitive: true}); err != nil || !slices.Contains(fields, want) {
		t.Errorf("the token is not among the %d fields: %v", len(fields), err)
	}
}
