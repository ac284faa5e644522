package hosts

import (
	"net/http"
	"strings"
	"testing"
)

func TestARequestCarriesTheMarksOfItsHops(t *testing.T) {
	first, second := NewMark(), NewMark()
	one, two := http.Header{}, http.Header{}
	first.Add(one, http.Header{ViaHeader: {"<script>, twelve bytes"}})
	second.Add(two, one)
	if got, want := two.Get(ViaHeader), first.String()+", "+second.String(); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if !first.In(two) || !second.In(two) || second.In(one) {
		t.Errorf("the marks are not found where they are: %v, %v", one, two)
	}

	first.Add(one, http.Header{ViaHeader: {strings.Repeat(second.String()+",", 1000)}})
	if n := len(strings.Split(one.Get(ViaHeader), ",")); n != maxMarks || !first.In(one) {
		t.Errorf("%d marks after a long list", n)
	}

	none := http.Header{}
	if (Mark{}).Add(none, two); len(none) != 0 || (Mark{}).In(two) {
		t.Errorf("the zero mark: %v", none)
	}
}
