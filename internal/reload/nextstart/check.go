package nextstart

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// check returns why a file cannot be used, or nil.
type check func() error

// entryCheck returns the check of the files of a configuration that has a single entry.
func entryCheck(entry *config.Configuration) check {
	return func() error {
		var causes []error
		for _, problem := range problemsOf(entry) {
			causes = append(causes, problem.Err) // the field's index is not that of the whole configuration
		}
		return errors.Join(causes...)
	}
}

func problemsOf(cfg *config.Configuration) strictyaml.Problems {
	problems, _ := errors.AsType[strictyaml.Problems](cfg.CheckFiles())
	return problems
}

// onChange makes a check that has passed run again only when one of the files that it reads has changed.
func onChange(inputs func() []string, run check) check {
	var passed *filestate.State
	return func() error {
		if passed != nil && passed.Holds() {
			return nil
		}
		passed = nil
		seen := filestate.Look(slices.DeleteFunc(inputs(), func(path string) bool { return path == "" }))
		if err := run(); err != nil {
			return err
		}
		passed = &seen
		return nil
	}
}

// paths returns inputs for onChange that are always the same.
func paths(all ...string) func() []string { return func() []string { return slices.Clone(all) } }

// ifPresent makes a check of permissions accept a file that does not exist, or that is a named pipe.
func ifPresent(permitted func(string) error) func(string) error {
	return func(path string) error {
		info, err := os.Stat(path)
		isPipe := err == nil && info.Mode().Type() == fs.ModeNamedPipe
		if errors.Is(err, fs.ErrNotExist) || isPipe {
			return nil
		}
		return permitted(path)
	}
}
