package atomicvalue

import (
	"slices"
	"testing"
)

func TestAValueStartsAtZeroAndKeepsTheLastOneStored(t *testing.T) {
	var v Value[int]
	got := []int{v.Load(), v.Swap(1), v.Swap(2)}
	v.Store(3)
	got = append(got, v.Load())
	if want := []int{0, 0, 1, 3}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
