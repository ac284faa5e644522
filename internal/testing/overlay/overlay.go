// Package overlay changes source files for one build, through go build -overlay. The
// mutation tests plant faults with it; the files on disk stay as they are.
package overlay

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// An Overlay is a set of changed and added files.
type Overlay struct {
	root  string
	files map[string]string // contents, by absolute path
}

// New returns an overlay without changes. Its methods take paths from root, which is absolute.
func New(root string) *Overlay { return &Overlay{root, map[string]string{}} }

// Add gives a file its whole content.
func (o *Overlay) Add(file, content string) { o.files[filepath.Join(o.root, file)] = content }

// Read returns a file's content, with the changes made so far.
func (o *Overlay) Read(file string) (string, error) {
	path := filepath.Join(o.root, file)
	if content, changed := o.files[path]; changed {
		return content, nil
	}
	raw, err := os.ReadFile(path)
	return string(raw), err
}

// ErrStale means that a change no longer fits the source.
var ErrStale = errors.New("the patch no longer applies")

// Replace changes a text that the file must have exactly once.
func (o *Overlay) Replace(file, old, replacement string) error {
	content, err := o.Read(file)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrStale, err)
	}
	if n := strings.Count(content, old); n != 1 {
		return fmt.Errorf("%w: %s has the text %q %d times, want once", ErrStale, file, old, n)
	}
	o.Add(file, strings.Replace(content, old, replacement, 1))
	return nil
}

// FaultEnv is the environment variable that names the planted fault that is switched on.
const FaultEnv = "KUBERELAY_PLANTED"

var packageClause = regexp.MustCompile(`(?m)^package \w+$`)

// switches is the file that [Overlay.Plant] adds to a package.
const switches = `%s

import "os"

var plantedFault = os.Getenv(%q)

func planted(fault string) bool { return plantedFault == fault }

func plantedOr[T any](fault string, wrong, right T) T {
	if planted(fault) {
		return wrong
	}
	return right
}
`

// Plant is [Overlay.Replace] for a fault with a switch, so that one build can have many. In the replacement,
// planted(@) is true if [FaultEnv] names the fault, and plantedOr(@, wrong, right) then returns wrong.
func (o *Overlay) Plant(fault, file, old, replacement string) error {
	if err := o.Replace(file, old, strings.ReplaceAll(replacement, "(@", "("+strconv.Quote(fault))); err != nil {
		return err
	}
	text, err := o.Read(file)
	o.Add(filepath.Join(filepath.Dir(file), "planted.go"), fmt.Sprintf(switches, packageClause.FindString(text), FaultEnv))
	return err
}

// Write puts the files into dir, and returns the path for go build -overlay.
func (o *Overlay) Write(dir string) (string, error) {
	copies := make(map[string]string, len(o.files))
	for path, content := range o.files {
		copies[path] = filepath.Join(dir, strconv.Itoa(len(copies))+"-"+filepath.Base(path))
		if err := os.WriteFile(copies[path], []byte(content), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": copies})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, list, 0o600)
}
