package main

import (
	"fmt"
	"go/ast"
	"io"
	"maps"
	"slices"
	"strings"
)

// listAnnotations writes a list of the annotations of audit events. These are the string constants
// whose names begin with "annotation", and their comments describe them. It is an error if a key
// has no description, or if an annotation's key is a literal that no such constant has.
func listAnnotations(w io.Writer, root string) error {
	files, err := filesWith(root, "nnotation")
	if err != nil {
		return err
	}
	described := map[string]string{}
	var keys []string
	for _, file := range files {
		for node := range ast.Preorder(file) {
			switch n := node.(type) {
			case *ast.ValueSpec:
				if name := n.Names[0].Name; strings.HasPrefix(strings.ToLower(name), "annotation") && len(n.Values) == 1 {
					key := stringOf(n.Values[0])
					keys = append(keys, key)
					described[key] = strings.TrimSpace(n.Comment.Text())
				}
			case *ast.CompositeLit:
				if key := fieldOf(n, "Key"); strings.HasPrefix(key, "kuberelay/") {
					keys = append(keys, key)
				}
			}
		}
	}
	for _, key := range keys {
		if described[key] == "" {
			return fmt.Errorf("the audit annotation %q needs a constant annotation…, with a comment at the end of its line", key)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(described)) {
		fmt.Fprintf(w, "- `%s`: %s\n", key, escape(described[key]))
	}
	return nil
}
