package replay

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestBuffer(t *testing.T) {
	content := bytes.Repeat([]byte("0123456789"), 100_000)
	size := int64(len(content))
	for name, test := range map[string]struct {
		limit, free int64
		pause       time.Duration // before each of 100 pieces
		buffered    bool
		took        time.Duration
		held        int64
	}{
		"a body that fits":          {size, maxHeld, 100 * time.Millisecond, true, 10 * time.Second, 1 << 20},
		"one above the limit":       {size - 1, maxHeld, 0, false, 0, 0},
		"one without enough memory": {size, 2 * firstBuffer, 0, false, 0, firstBuffer},
		"one that stalls":           {size, maxHeld, time.Minute, false, time.Second, firstBuffer},
		"one that is too slow":      {size, maxHeld, 900 * time.Millisecond, false, 30 * time.Second, 1 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				others := max(0, maxHeld-test.free-held.Total())
				held.TryAcquire("", others, maxHeld)
				defer held.Release("", others)
				in, client := io.Pipe()
				go func() {
					defer client.Close()
					for piece := range slices.Chunk(content, len(content)/100) {
						<-time.After(test.pause)
						_, _ = client.Write(piece)
					}
				}()
				b, began, before := New("", in, test.limit), time.Now(), held.Total()
				got := b.Buffer(t.Context(), size)
				if (got != nil) != test.buffered || got != nil && !bytes.Equal(got, content) {
					t.Errorf("%d bytes are buffered, want all: %t", len(got), test.buffered)
				}
				if took, holds := time.Since(began), held.Total()-before; took != test.took || holds != test.held {
					t.Errorf("it took %v and %d bytes, want %v and %d", took, holds, test.took, test.held)
				}
				if all, err := io.ReadAll(b.Reader()); err != nil || !bytes.Equal(all, content) {
					t.Errorf("a reader gets %d bytes and %v, want the whole body", len(all), err)
				}
				if test.buffered {
					b.Recycle()
				}
				if b.Release(); held.Total() != before {
					t.Errorf("%d bytes were not released", held.Total()-before)
				}
			})
		})
	}
}
