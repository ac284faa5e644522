package configdiff

import (
	"reflect"
	"strings"

	"github.com/kuberelay/kuberelay/config"
)

// edit is a field that differs between two configurations.
type edit struct {
	path  string // a key of classes, such as clients[].match
	entry string // the name of the client, listener or the like; "" outside those lists
	what  string // the field's name, or added or removed for a whole entry
}

// section returns the top-level field that contains the edit.
func (e edit) section() string {
	section, _, _ := strings.Cut(e.path, ".")
	return strings.TrimSuffix(section, "[]")
}

// editsOf returns the fields that differ. The entries of lists are paired by name.
func editsOf(old, next *config.Configuration) []edit {
	return structEdits("", "", reflect.ValueOf(*old), reflect.ValueOf(*next))
}

func structEdits(prefix, entry string, before, after reflect.Value) (edits []edit) {
	for _, field := range differingFields(before, after) {
		path := prefix + field.name
		_, classed := classes[path]
		switch {
		case classed:
			edits = append(edits, edit{path, entry, field.name})
		case field.after.Kind() == reflect.Slice:
			edits = append(edits, listEdits(path+"[].", field.before, field.after)...)
		default:
			edits = append(edits, structEdits(path+".", entry, field.before, field.after)...)
		}
	}
	return edits
}

func listEdits(prefix string, before, after reflect.Value) (edits []edit) {
	nameOf := func(entry reflect.Value) string { return entry.FieldByName("Name").String() }
	unpaired := make(map[string]reflect.Value, before.Len())
	for _, entry := range before.Seq2() {
		unpaired[nameOf(entry)] = entry
	}
	for _, entry := range after.Seq2() {
		name := nameOf(entry)
		if previous, existed := unpaired[name]; existed {
			edits = append(edits, structEdits(prefix, name, previous, entry)...)
		} else {
			edits = append(edits, edit{prefix + "name", name, "added"})
		}
		delete(unpaired, name)
	}
	for _, entry := range before.Seq2() {
		if name := nameOf(entry); unpaired[name].IsValid() {
			edits = append(edits, edit{prefix + "name", name, "removed"})
		}
	}
	return edits
}
