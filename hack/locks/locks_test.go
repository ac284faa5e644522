package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// wanted reads what the comments in testdata say: "// want: DOES; DOES".
func wanted(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("testdata/*/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("files %v, error %v", files, err)
	}
	var all []string
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for n, line := range strings.Split(string(text), "\n") {
			if _, does, found := strings.Cut(line, "// want: "); found {
				for one := range strings.SplitSeq(does, "; ") {
					all = append(all, fmt.Sprintf("%s:%d %s", filepath.Base(file), n+1, one))
				}
			}
		}
	}
	slices.Sort(all)
	return all
}

func TestCheckFindsExactlyTheExpectedViolations(t *testing.T) {
	p, err := load(".", []string{"./testdata/pool", "./testdata/user"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range p.check(nil) {
		got = append(got, fmt.Sprintf("%s:%d %s", filepath.Base(f.position.Filename), f.position.Line, f.does))
	}
	slices.Sort(got)
	want := wanted(t)
	for _, w := range want {
		if !slices.Contains(got, w) {
			t.Errorf("not found: %s", w)
		}
	}
	for _, g := range got {
		if !slices.Contains(want, g) {
			t.Errorf("found, though it does no harm: %s", g)
		}
	}
}

func TestAnOperationMayOnlyCallHooks(t *testing.T) {
	p, err := load(".", []string{"./testdata/pool", "./testdata/user"})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range p.check([]operation{{"user.cluster.mu", "a test"}, {"user.cluster.first", "of no use"}}) {
		if f.held == "user.cluster.mu" && f.hook {
			t.Errorf("found: %s", f.text("."))
		}
		if f.held == "user.cluster.mu" || f.function == "exceptions.go" {
			got = append(got, f.does)
		}
	}
	if !slices.Contains(got, "locks user.cluster.mu") || !slices.Contains(got, "lists an operation without need") {
		t.Errorf("found only %v", got)
	}
}
