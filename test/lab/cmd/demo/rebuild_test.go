package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
)

func TestEachSaveIsBuiltOnceAndRunsIfThatSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		current := source{"a.go": {size: 1}}
		var log strings.Builder
		var mu sync.Mutex // guards current, events and broken
		var events []string
		var broken error
		u := updater{
			look: func() (source, error) {
				mu.Lock()
				defer mu.Unlock()
				return current, nil
			},
			build: func(context.Context) error {
				mu.Lock()
				defer mu.Unlock()
				events = append(events, "build")
				return broken
			},
			restart: func(context.Context) error {
				mu.Lock()
				defer mu.Unlock()
				events = append(events, "restart")
				return nil
			},
			log: &log,
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			u.run(ctx)
		}()
		save := func(next source, fails error) []string {
			mu.Lock()
			current, events, broken = next, nil, fails
			mu.Unlock()
			synctest.Sleep(10 * lookEvery)
			mu.Lock()
			defer mu.Unlock()
			return events
		}
		if got := save(source{"a.go": {size: 1}}, nil); len(got) > 0 {
			t.Errorf("nothing was saved, but: %v", got)
		}
		if got, want := save(source{"a.go": {size: 2}}, nil), []string{"build", "restart"}; !slices.Equal(got, want) {
			t.Errorf("a change: %v, want %v", got, want)
		}
		if got, want := save(source{"a.go": {size: 2}, "b.go": {}}, errors.New("syntax error")), []string{"build"}; !slices.Equal(got, want) {
			t.Errorf("a new file that does not compile: %v, want %v", got, want)
		}
		if got, want := save(source{"a.go": {size: 2}}, nil), []string{"build", "restart"}; !slices.Equal(got, want) {
			t.Errorf("a file is removed: %v, want %v", got, want)
		}
		cancel()
		<-ended
		if want := "building kuberelay: b.go\nnot built; the old one goes on\n"; !strings.Contains(log.String(), want) {
			t.Errorf("the log is\n%s, want\n%s", log.String(), want)
		}
	})
}

func TestOnlyTheProgramsSourceCounts(t *testing.T) {
	root := t.TempDir()
	write := func(path, text string) {
		t.Helper()
		path = filepath.Join(root, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	look := func() source {
		t.Helper()
		s, err := lookAt(root)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	write("go.mod", "")
	before := look()
	for _, path := range []string{"README.md", "bin/kuberelay", "proxy/forward_test.go", "test/lab/lab.go", ".git/index", "proxy/.forward.go.swp"} {
		write(path, "new")
	}
	if got := look().changed(before); len(got) > 0 {
		t.Errorf("what is no part of the program counts: %v", got)
	}
	write("go.mod", "module m")
	write("admin/page/page.html", "new")
	if got, want := look().changed(before), []string{"admin/page/page.html", "go.mod"}; !slices.Equal(got, want) {
		t.Errorf("changed are %v, want %v", got, want)
	}
}
