package setup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/yamledit"
)

// configEdit is a configuration file while a command changes it. Other commands wait until unlock is called.
type configEdit struct {
	*yamledit.Document
	path, dir string
	oldText   []byte
	old       *config.Configuration
	siblings  *siblings
	disk      *filechange.Change // writes the command's files
	release   func()             // releases the lock
}

func editConfig(ctx context.Context, path string) (_ *configEdit, err error) {
	if path, err = filepath.Abs(path); err != nil {
		return nil, err
	}
	e := &configEdit{path: path, dir: filepath.Dir(path)}
	if e.release, err = lockClusters(ctx, path); err != nil {
		return nil, err
	}
	if e.oldText, e.old, err = readConfiguration(path); err == nil {
		e.Document, err = yamledit.Parse(e.oldText)
	}
	if err != nil {
		e.release()
		return nil, err
	}
	e.siblings = findSiblings(ctx, path, e.old)
	e.disk = &filechange.Change{Owner: secretsOwner(path, e.old), Before: filechange.NewSnapshot(path, e.oldText, replaceableFiles(e.dir, e.old)...)}
	if !e.siblings.mayBeCopy() { // no daemon loads a copy
		e.disk.BeforeRename = noteAuthor(path, operator.Current())
	}
	return e, nil
}

// unlock ends the edit.
func (e *configEdit) unlock() {
	e.noteReplaced()
	e.release()
}

// result returns the edited file as text and parsed.
func (e *configEdit) result() (filechange.Replacement, *config.Configuration, error) {
	text, err := e.Encode()
	if err != nil {
		return filechange.Replacement{}, nil, err
	}
	cfg, err := config.Parse(text, e.path)
	if problems, ok := errors.AsType[strictyaml.Problems](err); ok {
		err = e.invalid(fmt.Errorf("%s: %w", problems[0].Path, problems[0].Err))
	}
	return filechange.Replacement{Path: e.path, Content: text}, cfg, err
}

func (e *configEdit) invalid(problem error) error {
	return fmt.Errorf("that would make %s invalid, so nothing was changed: %w", e.path, problem)
}
