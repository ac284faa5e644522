package wire

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"
)

// recorded is a line of testdata/v1.jsonl: what the encoder that was written by
// hand, before facts.proto, was given, and the bytes that it made of it.
type recorded struct {
	Type  string
	Raw   []byte
	Means json.RawMessage
}

// Nodes of both kinds are in one mesh while it is updated.
func TestBytesOfTheFirstEncoderAreReadAndWritten(t *testing.T) {
	file, err := os.Open("testdata/v1.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	lines := json.NewDecoder(file)
	count := 0
	for ; lines.More(); count++ {
		var line recorded
		if err := lines.Decode(&line); err != nil {
			t.Fatal(err)
		}
		var want, got proto.Message
		var encode func() []byte
		switch line.Type {
		case "Message":
			m := &Message{}
			want, encode = m, func() []byte { return Encode(m) }
			got, err = Decode(line.Raw)
		case "Observation":
			want = &Observation{}
			got, err = (&Fact{Body: line.Raw}).Observation()
		case "NodeInfo":
			want = &NodeInfo{}
			got, err = (&Fact{Body: line.Raw}).NodeInfo()
		case "Verdict":
			want = &Verdict{}
			got, err = (&Decision{Body: line.Raw}).Verdict()
		default:
			t.Fatalf("line %d is a %q", count+1, line.Type)
		}
		if err != nil {
			t.Fatalf("line %d: %v", count+1, err)
		}
		if encode == nil {
			encode = func() []byte { return Body(want) }
		}
		if err := protojson.Unmarshal(line.Means, want); err != nil {
			t.Fatalf("line %d: %v", count+1, err)
		}
		if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" {
			t.Errorf("line %d is read differently (-want +got):\n%s", count+1, diff)
		}
		if again := encode(); !bytes.Equal(again, line.Raw) {
			t.Errorf("line %d is written differently: %x, want %x", count+1, again, line.Raw)
		}
	}
	if count < 100 {
		t.Errorf("only %d lines", count)
	}
}
