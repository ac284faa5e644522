package header

import (
	"testing"
)

func TestAsEqual(t *testing.T) {
	alice := User{User: "alice", Groups: []string{"dev"}}
	same, other := mustAs(t, alice), mustAs(t, User{User: "alice", Groups: []string{"ops"}})
	for name, c := range map[string]struct {
		a, b *As
		want bool
	}{
		"both nobody":         {nil, nil, true},
		"one nobody":          {nil, same, false},
		"the same":            {same, mustAs(t, alice), true},
		"of another group":    {same, other, false},
		"the very same value": {other, other, true},
	} {
		t.Run(name, func(t *testing.T) {
			if got := c.a.Equal(c.b); got != c.want {
				t.Errorf("equal: %t, want %t", got, c.want)
			}
		})
	}
}

func mustAs(t *testing.T, c User) *As {
	t.Helper()
	as, err := NewAs(c)
	if err != nil {
		t.Fatal(err)
	}
	return as
}
