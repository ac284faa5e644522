package configdiff

import (
	"reflect"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
)

// changedFields names the fields of a part of the configuration that differ, as in the
// file. Those that the file does not have are not compared.
func changedFields[T any](old, now T) (names []string) {
	before, after := reflect.ValueOf(old), reflect.ValueOf(now)
	for i := range before.NumField() {
		name, _, _ := strings.Cut(before.Type().Field(i).Tag.Get("yaml"), ",")
		if name != "" && name != "-" && !reflect.DeepEqual(before.Field(i).Interface(), after.Field(i).Interface()) {
			names = append(names, name)
		}
	}
	return names
}

// Cluster describes how the configuration of a cluster differs.
func Cluster(old, now config.Cluster) string {
	without := func(all, known []string) string {
		return strings.Join(slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(known, s) }), ", ")
	}
	added, removed, settings := without(now.Servers, old.Servers), without(old.Servers, now.Servers), changedFields(old, now)
	if added != "" || removed != "" {
		settings = slices.DeleteFunc(settings, func(name string) bool { return name == "servers" })
	}
	var parts []string
	for _, p := range [][2]string{{"servers added", added}, {"servers removed", removed}, {"settings", strings.Join(settings, ", ")}} {
		if p[1] != "" {
			parts = append(parts, p[0]+": "+p[1])
		}
	}
	return "cluster " + now.Name + " changed (" + strings.Join(parts, "; ") + ")"
}
