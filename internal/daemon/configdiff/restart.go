package configdiff

import (
	"slices"

	"github.com/kuberelay/kuberelay/config"
)

// NeedRestart lists the fields that have changed and are only read at start.
func NeedRestart(old, next *config.Configuration) (fields []string) {
	for _, name := range changedFields(old.Admin, next.Admin) {
		fields = append(fields, "admin."+name)
	}
	for _, c := range []struct {
		field   string
		changed bool
	}{
		{"log.format", old.Log.Format != next.Log.Format},
		{"stateFile", old.StateFile != next.StateFile},
		{"listeners[].maxHeaderBytes", slices.ContainsFunc(next.Listeners, func(l config.Listener) bool {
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
