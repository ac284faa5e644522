package parsecache

import (
	"runtime"
	"testing"
	"time"
)

func TestKeysDifferIfTheInputsDo(t *testing.T) {
	a, b := []byte("a"), []byte("b")
	seen := map[Key]bool{}
	for _, inputs := range [][][]byte{nil, {nil}, {a}, {b}, {a, b}, {b, a}, {[]byte("ab")}, {a, nil, b}} {
		key := KeyOf(inputs...)
		if seen[key] || key != KeyOf(inputs...) {
			t.Errorf("%q does not have a key of its own", inputs)
		}
		seen[key] = true
	}
}

func TestAResultStaysOnlyWhileItIsUsed(t *testing.T) {
	var c Cache[string]
	usedKey, unusedKey := KeyOf([]byte("used")), KeyOf([]byte("unused"))
	if got := c.Load(usedKey); got != nil {
		t.Fatalf("an empty cache has %q", *got)
	}
	used := new("used")
	c.Store(usedKey, used)
	c.Store(unusedKey, new("unused"))
	for deadline := time.Now().Add(time.Minute); ; {
		runtime.GC()
		if _, found := c.results.Load(unusedKey); !found {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("the unused result is never removed")
		}
	}
	if got := c.Load(usedKey); got != used {
		t.Errorf("got %v, want the result that is in use", got)
	}
}
