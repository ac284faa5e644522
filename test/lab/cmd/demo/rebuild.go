package main

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// lookEvery is the time between two looks at the source.
const lookEvery = 500 * time.Millisecond

// updater rebuilds and restarts a program when its source changes.
type updater struct {
	look    func() (source, error)
	build   func(context.Context) error
	restart func(context.Context) error
	log     io.Writer
}

// run returns when ctx ends. A change counts when the next look finds nothing new,
// so that several files that are saved together are built once. If the build fails,
// the program that runs goes on.
func (u updater) run(ctx context.Context) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	built, err := u.look()
	for last := built; ; {
		if err != nil {
			fmt.Fprintln(u.log, "look at the source:", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		var current source
		if current, err = u.look(); err != nil {
			continue
		}
		settled := maps.Equal(current, last)
		last = current
		if !settled || maps.Equal(current, built) {
			continue
		}
		fmt.Fprintln(u.log, "building kuberelay:", strings.Join(current.changed(built), ", "))
		built = current
		if u.build(ctx) != nil { // It has printed why.
			fmt.Fprintln(u.log, "not built; the old one goes on")
		} else if err := u.restart(ctx); err != nil {
			fmt.Fprintln(u.log, "kuberelay is down until the next change:", err)
		} else {
			fmt.Fprintln(u.log, "kuberelay runs with the change")
		}
	}
}

// source is the state of the files that kuberelay is built from, by path.
type source map[string]file

type file struct {
	size int64
	time time.Time
}

// notSource are folders of the source tree without a part of the program.
var notSource = []string{"bin", "deploy", "dist", "docs", "hack", "test"}

// lookAt returns the state of the source tree in root.
func lookAt(root string) (source, error) {
	s := source{}
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path != "." && (strings.HasPrefix(d.Name(), ".") || slices.Contains(notSource, path)) {
			if d.IsDir() {
				return fs.SkipDir
			}
			return nil
		}
		if d.IsDir() || strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".md") {
			return nil
		}
		info, err := d.Info()
		if err != nil {
			return err // An editor has replaced it: the next look finds the new one.
		}
		s[path] = file{info.Size(), info.ModTime()}
		return nil
	})
	return s, err
}

// changed returns the paths that differ from before, at most three.
func (s source) changed(before source) []string {
	var paths []string
	for path, state := range s {
		if old, there := before[path]; !there || state != old {
			paths = append(paths, path)
		}
	}
	for path := range before {
		if _, there := s[path]; !there {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	if len(paths) > 3 {
		paths = append(paths[:3], "…")
	}
	return paths
}

// keepUpToDate rebuilds and restarts kuberelay, at the same addresses, until ctx ends,
// and returns the last one.
func keepUpToDate(ctx context.Context, l *lab.Lab, r *relay, o options, log io.Writer) *relay {
	root := findRoot()
	updater{
		look: func() (source, error) { return lookAt(root) },
		build: func(ctx context.Context) error {
			program, err := filepath.Abs(o.kuberelay)
			if err != nil {
				return err
			}
			cmd := exec.CommandContext(ctx, filepath.Join(root, "hack", "build.sh"), program)
			cmd.Stdout, cmd.Stderr = log, log
			return cmd.Run()
		},
		restart: func(ctx context.Context) error {
			if err := r.stop(); err != nil {
				fmt.Fprintln(log, err)
			}
			o.admin = strings.TrimPrefix(r.admin, "http://")
			_, port, err := net.SplitHostPort(strings.TrimPrefix(r.url, "http://"))
			if err != nil {
				return err
			}
			if o.port, err = strconv.Atoi(port); err != nil {
				return err
			}
			next, err := startRelay(ctx, l, o, log, log)
			if err == nil {
				r = next
			}
			return err
		},
		log: log,
	}.run(ctx)
	return r
}
