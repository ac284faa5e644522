package lazyregexp

import (
	"bytes"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestMethods(t *testing.T) {
	const text = "a1 b2"
	r := New(`([a-z])\d`)
	for name, c := range map[string]struct{ got, want any }{
		"Match":                 {r.Match([]byte(text)), true},
		"MatchString":           {r.MatchString("1a"), false},
		"FindString":            {r.FindString(text), "a1"},
		"FindAllString":         {r.FindAllString(text, -1), []string{"a1", "b2"}},
		"FindSubmatch":          {r.FindSubmatch([]byte(text)), [][]byte{[]byte("a1"), []byte("a")}},
		"FindStringSubmatch":    {r.FindStringSubmatch(text), []string{"a1", "a"}},
		"FindAllStringSubmatch": {r.FindAllStringSubmatch(text, 1), [][]string{{"a1", "a"}}},
		"ReplaceAllFunc":        {r.ReplaceAllFunc([]byte(text), bytes.ToUpper), []byte("A1 B2")},
		"ReplaceAllString":      {r.ReplaceAllString(text, "$1"), "a b"},
		"ReplaceAllStringFunc":  {r.ReplaceAllStringFunc(text, strings.ToUpper), "A1 B2"},
	} {
		if diff := cmp.Diff(c.want, c.got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestThePatternIsCompiledOnFirstUse(t *testing.T) {
	r := New(`a+`)
	if r.compiled != nil {
		t.Fatal("New has compiled the pattern")
	}
	var users sync.WaitGroup
	for range 8 {
		users.Go(func() {
			if r.get() != r.compiled {
				t.Error("the pattern was compiled again")
			}
		})
	}
	users.Wait()
}
