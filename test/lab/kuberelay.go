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

// LastRelease returns the newest version in hack/releases.txt.
func LastRelease() (string, error) {
	source, err := sourceDir()
	if err != nil {
		return "", err
	}
	releases, err := os.ReadFile(filepath.Join(source, "..", "..", "hack", "releases.txt"))
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(releases)) {
		if version, _, _ := strings.Cut(line, " "); strings.HasPrefix(version, "v") {
			return version, nil
		}
	}
	return "", errors.New("hack/releases.txt lists no release")
}

// BuildRelease compiles a release of kuberelay, such as v0.1.0, to the absolute path output. With -trimpath, Go's cache
// serves each later build of that release, although its source is in another directory.
func BuildRelease(ctx context.Context, version, output string) (err error) {
	source, err := os.MkdirTemp("", "kuberelay-release-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(source)) }()
	if err := ExtractRelease(ctx, version, source); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-pgo=off", "-ldflags=-w", "-o", output, "./cmd/kuberelay")
	cmd.Dir = source
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // as hack/build.sh, which has compiled the dependencies
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build kuberelay %s: %w\n%s", version, err, out)
	}
	return nil
}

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
