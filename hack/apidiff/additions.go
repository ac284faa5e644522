package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// additionsFile has a line "NAME: REASON" for each name that the newest release lacks.
const additionsFile = "hack/apidiff/additions.txt"

// checkAdditions returns an error unless the tree's list gives reasons for exactly the added names.
func checkAdditions(tree string, added []string) error {
	text, err := os.ReadFile(filepath.Join(tree, additionsFile))
	if err != nil {
		return err
	}
	var problems []error
	reasons := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, reason, _ := strings.Cut(strings.TrimSpace(line), ":")
		if name == "" || name[0] == '#' {
			continue
		}
		if reasons[name] = reason; !slices.Contains(added, name) {
			problems = append(problems, fmt.Errorf("%s is not new since the last release: delete it from %s", name, additionsFile))
		}
	}
	for _, name := range added {
		if reasons[name] == "" {
			problems = append(problems, fmt.Errorf("%s is newly exported: make it internal, or give the reason in %s", name, additionsFile))
		}
	}
	return errors.Join(problems...)
}
