package main

import (
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// findPrograms fills in the binaries that no flag names, building them if need
// be.
func findPrograms(ctx context.Context, cfg *config, dir string) error {
	if cfg.kuberelay == "" {
		cfg.kuberelay = filepath.Join(dir, "kuberelay")
		progress("building kuberelay (a first build compiles client-go: 1 to 3 minutes)")
		build := exec.CommandContext(ctx, "hack/build.sh", cfg.kuberelay)
		build.Stdout, build.Stderr = os.Stderr, os.Stderr
		if err := build.Run(); err != nil {
			return fmt.Errorf("build kuberelay as it is released (run bench from the repository's root): %w", err)
		}
	}
	if err := findEarlier(ctx, cfg, dir); err != nil {
		return err
	}
	for _, name := range debianPrograms {
		if cfg.needs(name) && isMissing(name) {
			install(ctx, name)
		}
	}
	if !cfg.needs(kubectl) {
		return nil
	}
	if cfg.kubectl == "" {
		cfg.kubectl = labKubectl()
	}
	if cfg.kubectl == "" {
		cfg.kubectl, _ = exec.LookPath("kubectl")
	}
	if cfg.kubectl == "" {
		cfg.kubectl = filepath.Join(dir, "kubectl")
		progress("building kubectl, as there is none (1 to 3 minutes)")
		return goBuild(ctx, filepath.Join("test", "lab", "components"), cfg.kubectl, "k8s.io/kubernetes/cmd/kubectl")
	}
	return nil
}

// labKubectl returns the kubectl that test/lab has built, or "".
func labKubectl() string {
	cache, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	found, _ := filepath.Glob(filepath.Join(cache, "kuberelay-lab", "*", "bin", "kubectl"))
	newest, when := "", time.Time{}
	for _, f := range found {
		if info, err := os.Stat(f); err == nil && info.ModTime().After(when) {
			newest, when = f, info.ModTime()
		}
	}
	return newest
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

func goBuild(ctx context.Context, dir, output, pkg string) error {
	profile := "auto" // an earlier revision may have a default.pgo
	if release := filepath.Join(pkg, "release.pgo"); exists(filepath.Join(dir, release)) {
		profile = release
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-pgo="+profile, "-o", output, pkg)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build %s in %s (run bench from the repository's root): %w", pkg, dir, err)
	}
	return nil
}

// optimization says whether the compiler had a profile when it built a Go program.
func optimization(program string) string {
	program, _ = exec.LookPath(program) // ReadFile fails without it
	info, err := buildinfo.ReadFile(program)
	switch {
	case err != nil:
		return "of an unknown build"
	case slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool { return s.Key == "-pgo" && s.Value != "off" }):
		return "built with the compiler's profile"
	}
	return "built without the compiler's profile"
}

// versionOf returns the first line that a program prints about itself.
func versionOf(ctx context.Context, program string, args ...string) string {
	out, err := exec.CommandContext(ctx, program, args...).CombinedOutput()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		return "unknown"
	}
	line, _, _ := strings.Cut(string(out), "\n")
	return strings.TrimSpace(line)
}
