package backoff

import (
	"math"
	"testing"
	"time"
)

func TestExponential(t *testing.T) {
	for _, tt := range []struct {
		name           string
		initial, limit time.Duration
		n              int
		want           time.Duration
	}{
		{"the first delay", 3, 25, 0, 3},
		{"a negative count", 3, 25, -1, 3},
		{"just below the limit", 3, 25, 3, 24},
		{"just above the limit", 3, 23, 3, 23},
		{"an initial delay above the limit", 30, 25, 0, 25},
		{"a product that would overflow", time.Second, math.MaxInt64, 40, math.MaxInt64},
		{"more doublings than bits", 1, 25, math.MaxInt, 25},
		{"no initial delay", 0, 25, 100, 0},
	} {
		if got := Exponential(tt.initial, tt.limit, tt.n); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestNext(t *testing.T) {
	for _, tt := range []struct {
		name                           string
		previous, initial, limit, want time.Duration
	}{
		{"the first delay", 0, 3, 25, 3},
		{"the second delay", 3, 3, 25, 6},
		{"at least the initial delay", 1, 3, 25, 3},
		{"at most the limit", 24, 3, 25, 25},
		{"an initial delay above the limit", 0, 30, 25, 25},
		{"a product that would overflow", math.MaxInt64, 3, math.MaxInt64, math.MaxInt64},
	} {
		if got := Next(tt.previous, tt.initial, tt.limit); got != tt.want {
			t.Errorf("%s: got %d, want %d", tt.name, got, tt.want)
		}
	}
}
