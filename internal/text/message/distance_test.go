package message

import "testing"

func TestEditDistance(t *testing.T) {
	for word, want := range map[string]int{"WATCH": 0, "wach": 1, "patch": 1, "wtach": 1, "watches": 2, "list": 3, "w": 3} {
		if got := EditDistance(word, "watch", 2); got != want {
			t.Errorf("%q: got %d, want %d", word, got, want)
		}
	}
}
