package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// overlay is the file that go build -overlay reads.
type overlay struct {
	// Replace maps a source file to the file with its content, or to "" if it is hidden.
	Replace map[string]string
}

// systemSuffix finds the end of a file name that selects Linux or macOS.
var systemSuffix = regexp.MustCompile(`_(linux|darwin)(_amd64|_arm64)?(_test)?\.go$`)

// writeOverlay writes overlay.json and the changed files of a module into dir.
func writeOverlay(module, dir string) error {
	module, err := filepath.Abs(module)
	if err != nil {
		return err
	}
	dir, err = filepath.Abs(dir)
	if err != nil {
		return err
	}
	files, err := goFiles(module)
	if err != nil {
		return err
	}
	o := overlay{Replace: map[string]string{}}
	for _, file := range files {
		if err := o.add(file, dir); err != nil {
			return err
		}
	}
	text, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "overlay.json"), text, 0o600)
}

// add hides or replaces a file if macOS would build it differently. It writes the replacement into dir.
func (o overlay) add(file, dir string) error {
	if suffix := systemSuffix.FindStringSubmatch(file); suffix != nil {
		if suffix[1] == "darwin" {
			return fmt.Errorf("%s cannot be selected by its name: use //go:build darwin", file)
		}
		o.Replace[file] = ""
		return nil
	}
	original, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	changed, err := rewrite(file, original)
	if err != nil {
		return err
	}
	if bytes.Equal(changed, original) {
		return nil
	}
	replacement := filepath.Join(dir, fmt.Sprintf("%d-%s", len(o.Replace), filepath.Base(file)))
	o.Replace[file] = replacement
	return os.WriteFile(replacement, changed, 0o600)
}

// goFiles returns the Go files of a module.
func goFiles(module string) ([]string, error) {
	var files []string
	err := filepath.WalkDir(module, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != module && isOutsideModule(path):
			return fs.SkipDir
		case !entry.IsDir() && filepath.Ext(path) == ".go":
			files = append(files, path)
		}
		return nil
	})
	return files, err
}

// isOutsideModule reports whether the pattern ./... omits a subdirectory.
func isOutsideModule(dir string) bool {
	name := filepath.Base(dir)
	if name == "testdata" || strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") {
		return true
	}
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}
