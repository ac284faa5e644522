package main

import (
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
)

// listStatusFields writes the fields of the status, as a nested list.
func listStatusFields(w io.Writer, root string) error {
	c := newComments(root, "`")
	status := reflect.TypeFor[admin.Status]()
	c.name = jsonName
	if err := c.load(status); err != nil {
		return err
	}
	listFields(w, c, status, "")
	return nil
}

// listFields writes an item for each field of t that has a comment or fields of its own. The other
// fields share the first item.
func listFields(w io.Writer, c *comments, t reflect.Type, indent string) {
	var plain []string
	var items strings.Builder
	for f := range t.Fields() {
		name := jsonName(f)
		if name == "-" {
			continue
		}
		inner := f.Type
		if inner.Kind() == reflect.Slice {
			name += "[]"
		}
		if inner.Kind() == reflect.Slice || inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		if inner == reflect.TypeFor[admin.Hosts]() { // only the answer to a command has it
			continue
		}
		text := withoutName(c.field(t, f), jsonName(f))
		nested := inner.Kind() == reflect.Struct && inner.PkgPath() == t.PkgPath()
		if text == "" && !nested {
			plain = append(plain, "`"+name+"`")
			continue
		}
		if text != "" {
			text = ": " + escape(strings.TrimSuffix(text, "."))
		}
		fmt.Fprintf(&items, "%s- `%s`%s\n", indent, name, text)
		if nested {
			listFields(&items, c, inner, indent+"  ")
		}
	}
	if plain != nil {
		fmt.Fprintf(w, "%s- %s\n", indent, strings.Join(plain, ", "))
	}
	fmt.Fprint(w, items.String())
}

func jsonName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}
