package setupcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/reload/credscope"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// useConfiguration reloads the process of a configuration file that a bundle has replaced, or checks that it can
// start. A running process is the better judge, because it may have another PATH than this command.
func useConfiguration(ctx context.Context, s command.Streams, file string) error {
	cfg, err := configfile.Read(file)
	if err != nil {
		return err
	}
	if _, err := control.StatusOf(ctx, cfg.Admin.ControlSocket); !errors.Is(err, admin.ErrNotRunning) {
		return control.ReloadIfRunning(ctx, s, file)
	}
	if !setup.CanCheckStart(file, cfg) {
		command.PrintWarnings(s, []string{"kuberelay is stopped, and only its service can tell whether it can read its secrets: start it"})
		return nil
	}
	unseen, err := checkStart(file)
	if err == nil {
		err = checkMachine(file)
	}
	if err != nil {
		return fmt.Errorf("the files are written, but kuberelay is stopped on this host, and cannot start with them: %w", err)
	}
	if len(unseen) > 0 {
		command.PrintWarnings(s, []string{"kuberelay is stopped, and this command's PATH lacks " + message.List(unseen) +
			": before you start kuberelay, make sure that the PATH of its service has each plugin"})
	}
	return nil
}

// checkStart checks a configuration's files as a start does, and as the daemon's user. It returns the plugins that are
// not in this command's PATH. They are no error, because the PATH of the service differs from that of an SSH login.
func checkStart(file string) (unseen []string, err error) {
	err = daemonuser.Of(file).Do(func() error {
		cfg, err := config.LoadLenient(file)
		if err != nil {
			return err
		}
		for name, problem := range cfg.UnusableCredentials {
			lookup, ok := errors.AsType[*exec.Error](problem)
			if ok && filepath.Base(lookup.Name) == lookup.Name {
				unseen = append(unseen, lookup.Name)
				delete(cfg.UnusableCredentials, name)
			}
		}
		return credscope.CheckStart(cfg)
	})
	slices.Sort(unseen)
	return slices.Compact(unseen), err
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
