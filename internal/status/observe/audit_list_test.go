package observe

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestShortListsAreWhole(t *testing.T) {
	if got, want := jsonList([]string{"a b", `"<c>"`, "\u202e"}), `["a b","\"<c>\"","\u202e"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := jsonList(nil); got != "[]" {
		t.Errorf("an empty list is %s", got)
	}
}

func TestLongListsStayValidAndFitAnAnnotation(t *testing.T) {
	for _, item := range []string{"", "a", `"\`, "\xff\u202e", strings.Repeat("ü", 5000), strings.Repeat("\x00", 5000)} {
		list := jsonList(slices.Repeat([]string{item}, 2000))
		quoted, _ := json.Marshal(list)
		var items []string
		if err := json.Unmarshal([]byte(list), &items); err != nil || items[len(items)-1] != cutMark || len(quoted) > 4090 {
			t.Errorf("%.20q: %d bytes, %v: %.100s", item, len(quoted), err, list)
		}
	}
}
