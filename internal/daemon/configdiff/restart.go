package configdiff

import (
	"slices"

	"github.com/kuberelay/kuberelay/config"
)

// NeedRestart lists the fields that have changed and are only read at start.
func NeedRestart(old, now *config.Configuration) (fields []string) {
	for _, name := range changedFields(old.Admin, now.Admin) {
		fields = append(fields, "admin."+name)
	}
	for _, c := range []struct {
		field   string
		changed bool
	}{
		{"log.format", old.Log.Format != now.Log.Format},
		{"stateFile", old.StateFile != now.StateFile},
		{"listeners[].maxHeaderBytes", slices.ContainsFunc(now.Listeners, func(l config.Listener) bool {
			return slices.ContainsFunc(old.Listeners, func(o config.Listener) bool {
				return o.Address == l.Address && o.Name == l.Name && o.MaxHeaderBytes != l.MaxHeaderBytes
			})
		})},
	} {
		if c.changed {
			fields = append(fields, c.field)
		}
	}
	return fields
}
