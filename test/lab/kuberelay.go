package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// BuildKuberelay compiles this source tree's kuberelay to the absolute path output, with additional go build
// flags. It omits DWARF, which is much of the linker's work.
func BuildKuberelay(ctx context.Context, output string, flags ...string) error {
	source, err := sourceDir()
	if err != nil {
		return err
	}
	args := append([]string{"build", "-ldflags=-w", "-o", output}, flags...)
	cmd := exec.CommandContext(ctx, "go", append(args, "./cmd/kuberelay")...)
	cmd.Dir = filepath.Join(source, "..", "..")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build kuberelay: %w\n%s", err, out)
	}
	return nil
}

// ErrNoHistory is the cause of an error for a release whose commit this clone does not have.
var ErrNoHistory = errors.New("git does not have its commit: fetch the whole history")

// ExtractRelease writes the source of a release of kuberelay, such as v0.1.0, into the existing
// directory dir. It takes the commit that hack/releases.txt names from git's history.
func ExtractRelease(ctx context.Context, version, dir string) error {
	source, err := sourceDir()
	if err != nil {
		return err
	}
	root := filepath.Join(source, "..", "..")
	releases, err := os.ReadFile(filepath.Join(root, "hack", "releases.txt"))
	if err != nil {
		return err
	}
	_, rest, found := strings.Cut(string(releases), "\n"+version+" ")
	if !found {
		return fmt.Errorf("hack/releases.txt does not list %s", version)
	}
	commit, _, _ := strings.Cut(rest, "\n")
	if err := runQuietly(exec.CommandContext(ctx, "git", "-C", root, "cat-file", "-e", commit+"^{commit}")); err != nil {
		return fmt.Errorf("release %s: %w (%w)", version, ErrNoHistory, err)
	}
	const script = `git -C "$1" archive "$2" | tar -x -C "$3"`
	return runQuietly(exec.CommandContext(ctx, "sh", "-c", script, "sh", root, commit, dir))
}
