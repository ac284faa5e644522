package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// testName matches what -test.list prints, except for benchmarks.
var testName = regexp.MustCompile(`(?m)^(Test|Fuzz|Example)\S*$`)

// compile builds the selected packages into the folder binaries, and returns their selected tests.
func (o options) compile(ctx context.Context, binaries string) ([]*test, error) {
	dirs, err := o.packages(ctx)
	if err != nil {
		return nil, err
	}
	var tests []*test
	for pkg, dir := range dirs {
		binary := filepath.Join(binaries, pkg+".test")
		_, err := output(ctx, dir, "go", "test", "-c", "-vet=off", "-ldflags=-w", "-tags="+o.tags, "-race="+strconv.FormatBool(o.race), "-o", binary)
		if err != nil {
			return nil, err
		}
		names, err := output(ctx, dir, binary, "-test.list="+o.pattern)
		if err != nil {
			return nil, err
		}
		for _, name := range testName.FindAllString(names, -1) {
			tests = append(tests, &test{pkg: pkg, dir: dir, binary: binary, name: name})
		}
	}
	return tests, nil
}

// packages returns the directories of the selected packages that have tests, by import path.
// It runs go in each folder, which may belong to another module.
func (o options) packages(ctx context.Context) (map[string]string, error) {
	const format = "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}"
	dirs := map[string]string{}
	for _, folder := range o.folders {
		pattern := "."
		root, recursive := strings.CutSuffix(folder, "/...")
		if recursive {
			pattern = "./..."
		}
		list, err := output(ctx, root, "go", "list", "-tags="+o.tags, "-race="+strconv.FormatBool(o.race), "-f", format, pattern)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(list) {
			pkg, dir, _ := strings.Cut(strings.TrimSpace(line), " ")
			dirs[pkg] = dir
		}
	}
	return dirs, nil
}

func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("run %s %s in %s: %w\n%s", program, args[0], dir, err, &stderr)
	}
	return string(stdout), nil
}
