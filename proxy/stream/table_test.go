package stream

import (
	"strings"
	"testing"
	"time"
)

func TestTheNextServersColumnsReachTheClient(t *testing.T) {
	table := func(kind, version, columns string) string {
		return `{"type":"` + kind + `","object":{"kind":"Table","metadata":{"resourceVersion":"` + version + `"},"columnDefinitions":` + columns + `,"rows":[]}}` + "\n"
	}
	for name, description := range map[string]string{"short": "", "longer than a buffer": strings.Repeat("x", 400)} {
		t.Run(name, func(t *testing.T) {
			older, newer := `[{"name":"Name"}]`, `[{"name":"Name"},{"name":"Status","description":"`+description+`"}]`
			w := NewWatch("watch=1&resourceVersion=5", "", time.Now())
			w.Answer("application/json", "")
			got := string(inSteps(t, w.Pass, []byte(table("ADDED", "6", older)), 50))
			w.Answer("application/json", "")
			got += string(inSteps(t, w.Pass, []byte(table("BOOKMARK", "7", newer)+table("BOOKMARK", "7", "null")+table("ADDED", "8", "null")+table("ADDED", "9", "null")), 50))
			if want := table("ADDED", "6", older) + table("ADDED", "8", newer) + table("ADDED", "9", "null"); got != want {
				t.Errorf("the client got\n%swant\n%s", got, want)
			}
		})
	}
}
