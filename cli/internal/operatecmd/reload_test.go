package operatecmd

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestReloadShowsTheLastChange(t *testing.T) {
	now := time.Date(2030, 1, 2, 3, 4, 10, 0, time.UTC)
	last := admin.Change{At: now.Add(-5 * time.Second), Changed: []string{"client bob added"}}
	const earlier = "\nThe last change was loaded 5s ago, at 2030-01-02T03:04:05Z:\n  client bob added"
	for name, c := range map[string]struct {
		changed []string
		last    admin.Change
		want    string
	}{
		"nothing has changed since the start": {nil, admin.Change{}, "Reloaded; nothing changed."},
		"this reload is the last change":      {last.Changed, last, "Reloaded:\n  client bob added"},
		"the process was quicker":             {nil, last, "Reloaded; the files were in effect already, so nothing changed now." + earlier},
		"something waits for a restart, too":  {[]string{"waiting for a restart: admin"}, last, "Reloaded:\n  waiting for a restart: admin" + earlier},
	} {
		if got := reloadText(c.changed, c.last, now); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
