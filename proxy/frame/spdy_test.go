package frame

import "testing"

func TestAStepEndsWithItsFrame(t *testing.T) {
	for name, tc := range map[string]struct {
		tracker interface {
			Boundary() bool
			Step([]byte) int
		}
		frames []string
	}{
		"SPDY":      {new(SPDY), []string{"\x80\x03\x00\x06\x00\x00\x00\x04ping", "\x00\x00\x00\x01\x01\x00\x00\x00", "\x00\x00\x00\x01\x00\x00\x00\x02hi"}},
		"WebSocket": {new(WebSocket), []string{"\x89\x80mask", "\x82\x7e\x00\x02hi", "\x8a\x00"}},
	} {
		for _, frame := range tc.frames {
			if n := tc.tracker.Step([]byte(frame + frame)); n != len(frame) || !tc.tracker.Boundary() {
				t.Errorf("%s: a step took %d bytes of twice %q", name, n, frame)
			}
			for i := range len(frame) {
				if n := tc.tracker.Step([]byte{frame[i]}); n != 1 || tc.tracker.Boundary() != (i == len(frame)-1) {
					t.Errorf("%s: byte %d of %q: took %d, at a boundary: %t", name, i, frame, n, tc.tracker.Boundary())
				}
			}
		}
	}
}

func TestSPDYData(t *testing.T) {
	for fin, want := range map[bool]string{false: "\x00\x00\x01\x03\x00\x00\x00\x02hi", true: "\x00\x00\x01\x03\x01\x00\x00\x02hi"} {
		if got := SPDYData(0x103, fin, []byte("hi")); string(got) != want {
			t.Errorf("with fin %t: %q, want %q", fin, got, want)
		}
	}
}
