package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/daemonuser"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/daemon/credscope"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// useConfiguration reloads the process of a configuration file that a bundle has replaced, or checks that it can
// start. A running process is the better judge, because it may have another PATH than this command.
func useConfiguration(ctx context.Context, s streams, file string) error {
	cfg, err := readConfiguration(file)
	if err != nil {
		return err
	}
	if _, err := statusOf(ctx, cfg.Admin.ControlSocket); !errors.Is(err, admin.ErrNotRunning) {
		return reloadIfRunning(ctx, s, file)
	}
	if !setup.CanCheckStart(file, cfg) {
		printWarnings(s, []string{"kuberelay is stopped, and only its service can tell whether it can read its secrets: start it"})
		return nil
	}
	if err = checkStart(file); err == nil {
		err = checkMachine(file)
	}
	if err != nil {
		return fmt.Errorf("the files are written, but kuberelay is stopped on this host, and cannot start with them: %w", err)
	}
	return nil
}

// checkStart checks a configuration's files as a start does, and as the daemon's user. A reload accepts some
// damaged files.
func checkStart(file string) error {
	return daemonuser.Of(file).Do(func() error {
		cfg, err := config.LoadLenient(file)
		if err != nil {
			return err
		}
		return credscope.CheckStart(cfg)
	})
}

// checkMachine returns the problems that kuberelay check finds with this host, such as a missing directory. It leaves
// out credentials, which [checkStart] judges, and the directories of sockets, which a service manager may create.
func checkMachine(file string) error {
	return daemonuser.Of(file).Do(func() error {
		_, err := config.Check(file)
		found, ok := errors.AsType[strictyaml.Problems](err)
		if !ok {
			return err
		}
		found = slices.DeleteFunc(found, func(p *strictyaml.Problem) bool {
			ofSocket := p.Path == "admin.controlSocket" || strings.HasSuffix(p.Path, ".address")
			return errors.As(p, new(*unavailable.FileError)) || ofSocket && errors.Is(p, fs.ErrNotExist)
		})
		if len(found) == 0 {
			return nil
		}
		return found
	})
}
