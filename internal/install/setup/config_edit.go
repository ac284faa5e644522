package setup

import (
	"context"
	"errors"
	"fmt"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/yamledit"
)

// configEdit is a configuration file while a command changes it. Other commands wait until finish is called.
type configEdit struct {
	*configdir.Dir
	*yamledit.Document
}

func editConfig(ctx context.Context, path string) (*configEdit, error) {
	dir, err := configdir.Open(ctx, path)
	if err != nil {
		return nil, err
	}
	document, err := yamledit.Parse(dir.OldText)
	if err != nil {
		dir.Unlock()
		return nil, err
	}
	return &configEdit{dir, document}, nil
}

// finish ends the edit.
func (e *configEdit) finish() {
	e.noteReplaced()
	e.Unlock()
}

// result returns the edited file as text and parsed.
func (e *configEdit) result() (filechange.Replacement, *config.Configuration, error) {
	text, err := e.Encode()
	if err != nil {
		return filechange.Replacement{}, nil, err
	}
	cfg, err := config.Parse(text, e.ConfigPath)
	if problems, ok := errors.AsType[strictyaml.Problems](err); ok {
		err = e.invalid(fmt.Errorf("%s: %w", problems[0].Path, problems[0].Err))
	}
	return filechange.Replacement{Path: e.ConfigPath, Content: text}, cfg, err
}

func (e *configEdit) invalid(problem error) error {
	return fmt.Errorf("that would make %s invalid, so nothing was changed: %w", e.ConfigPath, problem)
}
