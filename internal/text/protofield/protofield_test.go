package protofield

import (
	"bytes"
	"testing"
)

// nested is {1: 300, 3: "no", 2: {1: "text"}}.
const nested = "\x08\xac\x02\x1a\x02no\x12\x06\x0a\x04text"

func TestAFieldIsFoundAsFarAsItHasArrived(t *testing.T) {
	const start = len(nested) - len("text")
	for n := range len(nested) + 1 {
		if got, want := At([]byte(nested[:n]), 2, 1), nested[start:max(start, n)]; string(got) != want {
			t.Errorf("%d bytes: %q, want %q", n, got, want)
		}
	}
}

func FuzzAt(f *testing.F) {
	f.Add([]byte(nested))
	f.Add([]byte("\xff"))
	f.Fuzz(func(t *testing.T, message []byte) {
		if got := At(message, 2, 1); !bytes.Contains(message, got) {
			t.Errorf("%q is not a part of the message", got)
		}
	})
}
