package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/overlay"
)

// A mutant is a planted fault. It exists in a build of its own: go build
// -overlay replaces the product's files with the changed ones.
type mutant struct {
	name  string
	edits []edit
	found []string // the findings that are about it, as parts of their texts
}

// edit replaces a text that the file, named from the module's root, has once.
type edit struct{ file, old, new string }

// mutantTime is how long a fault may stay hidden.
const mutantTime = 5 * time.Minute

// checkMutants fails if a planted fault no longer applies or compiles: it would show
// nothing. All of them compile in one build.
func checkMutants(ctx context.Context, dir string) error {
	path, err := writeOverlay(dir, mutants...)
	if err != nil {
		return err
	}
	if said, err := exec.CommandContext(ctx, "go", "build", "-overlay="+path, daemonPackage).CombinedOutput(); err != nil {
		return fmt.Errorf("the planted faults do not compile: %w\n%s", err, said)
	}
	fmt.Printf("all %d planted faults apply and compile\n", len(mutants))
	return nil
}

// daemonPackage imports all packages in which faults are planted.
const daemonPackage = "github.com/kuberelay/kuberelay/daemon"

// plant shows for each mutant of the part I/N that the storm finds it. If only is not empty,
// it takes only the mutants whose names contain one of its texts.
func (o options) plant(ctx context.Context, dir, part string, only []string) error {
	var i, n int
	if _, err := fmt.Sscanf(part, "%d/%d", &i, &n); err != nil || i < 1 || i > n || n > len(mutants) {
		return fmt.Errorf("-part=%s: want a part such as 2/3, of at most %d", part, len(mutants))
	}
	chosen := slices.DeleteFunc(slices.Clone(mutants[(i-1)*len(mutants)/n:i*len(mutants)/n]), func(m mutant) bool {
		return len(only) > 0 && !slices.ContainsFunc(only, func(part string) bool { return strings.Contains(m.name, part) })
	})
	if len(chosen) == 0 {
		return fmt.Errorf("no planted fault has one of %q in its name: see test/storm/faults.go", only)
	}
	if err := checkMutants(ctx, dir); err != nil {
		return err
	}
	passed, failed := 0, 0
	fmt.Printf("%-62s %5s %8s  %s\n", "planted fault", "seed", "seconds", "found as")
	for _, m := range chosen {
		verdict, err := o.hunt(ctx, dir, m)
		if passed++; err != nil {
			passed, failed, verdict = passed-1, failed+1, "NOT FOUND: "+err.Error()
		}
		fmt.Printf("%-62s %s\n", m.name, verdict)
	}
	fmt.Printf("%d passed, %d failed\n", passed, failed)
	if failed > 0 {
		return fmt.Errorf("%d planted faults were not found", failed)
	}
	return nil
}

// hunt builds a mutant and runs seeds until one finds it.
func (o options) hunt(ctx context.Context, dir string, m mutant) (verdict string, err error) {
	path, err := writeOverlay(dir, m)
	if err != nil {
		return "", err
	}
	o.binary = filepath.Join(dir, "mutant")
	if err := build(ctx, o.binary, path); err != nil {
		return "", err
	}
	begin := time.Now()
	var others []string
	for seed := uint64(1); time.Since(begin) < mutantTime; seed++ {
		start := time.Now()
		s, err := run(ctx, o, seed, newTally())
		if err != nil {
			return "", err
		}
		_ = os.RemoveAll(s.dir) // the fault is known
		for _, f := range s.findings {
			text := f.kind + ": " + f.text
			if slices.ContainsFunc(m.found, func(part string) bool { return strings.Contains(text, part) }) {
				return fmt.Sprintf("%5d %8.1f  %s", seed, (start.Sub(begin) + f.after).Seconds(), f.kind), nil
			}
			others = append(others, fmt.Sprintf("%.200s", text))
		}
	}
	return "", fmt.Errorf("after %v, but %q", mutantTime, others)
}

// writeOverlay plants faults in copies of the source, and returns the path for go build -overlay.
func writeOverlay(dir string, faults ...mutant) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	changes := overlay.New(root)
	var stale []error
	for _, m := range faults {
		for _, e := range m.edits {
			if err := changes.Replace(e.file, e.old, e.new); err != nil {
				stale = append(stale, fmt.Errorf("%s: %w", m.name, err))
			}
		}
	}
	if len(stale) > 0 {
		return "", fmt.Errorf("plant these faults in the code as it is now (test/storm/faults.go):\n%w", errors.Join(stale...))
	}
	return changes.Write(dir)
}

// moduleRoot finds the folder of go.mod, from here upward.
func moduleRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		if dir == filepath.Dir(dir) {
			return "", errors.New("run it within the repository: there is no go.mod from here upward")
		}
	}
}
