package route

import "testing"

func TestSplit(t *testing.T) {
	for id, want := range map[string][2]string{
		ID("[fd00::1]:6443", "through"): {"[fd00::1]:6443", "through"},
		"through:6443":                  {"through:6443", ""},
	} {
		if server, peer := Split(id); [2]string{server, peer} != want {
			t.Errorf("%q: %q and %q, want %q", id, server, peer, want)
		}
	}
}
