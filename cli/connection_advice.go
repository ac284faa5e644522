package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// login returns a kubectl command that uses the context directly, so that its exec plugin can prompt
// for a login. The command names the kubeconfig files, because it may be run in another environment,
// such as the shell under kuberelay run.
func (c *connection) login() string {
	command := "kubectl"
	if c.kubeconfig != "" {
		command += " --kubeconfig=" + message.ShellWord(absolute(c.kubeconfig))
	} else if files := os.Getenv("KUBECONFIG"); files != "" {
		command = "KUBECONFIG=" + message.ShellWord(files) + " kubectl"
	} else if c.wraps {
		command += " --kubeconfig=" + message.ShellWord(c.rules().GetDefaultFilename())
	}
	name := c.overrides.CurrentContext
	if k, err := c.loader().Load(); err == nil {
		name = cmp.Or(name, k.CurrentContext)
	}
	flags := [][2]string{{"context", name}, {"cluster", c.overrides.Context.Cluster}, {"user", c.overrides.Context.AuthInfo}}
	for _, flag := range flags {
		if flag[1] != "" {
			command += " --" + flag[0] + "=" + message.ShellWord(flag[1])
		}
	}
	return command + " version"
}

// unusableError explains why a kubeconfig that is reloaded on changes cannot be used.
type unusableError struct {
	error
	explanation string
}

func (e unusableError) Unwrap() error { return e.error }

// Explain returns the text for the proxy's clients and its log. Unlike client-go's error, it quotes
// nothing of the files.
func (e unusableError) Explain() string { return e.explanation }

// explain adds an explanation to the error of a load.
func (c *connection) explain(err error) unusableError {
	name := c.overrides.CurrentContext
	k, loadErr := c.loader().Load()
	if loadErr == nil {
		name = cmp.Or(name, k.CurrentContext)
	}
	contextMissing := loadErr == nil && k.Contexts[name] == nil
	gone := contextMissing || errors.Is(loadErr, fs.ErrNotExist)
	if !gone || name == "" {
		return unusableError{err, "the kubeconfig cannot be used; to see why, run: " + c.login()}
	}
	text := fmt.Sprintf("the kubeconfig has no context %q", name)
	if c.service {
		text += ": add it again, or run: kuberelay autostart --remove --context=" + message.ShellWord(name)
	}
	return unusableError{err, text}
}

// withContextNames adds the kubeconfig's contexts to client-go's error about an unknown --context.
// If one has a similar name, it suggests only that one.
func (c *connection) withContextNames(err error) error {
	name := c.overrides.CurrentContext
	if err.Error() != fmt.Sprintf("context %q does not exist", name) { // the error has no type of its own
		return err
	}
	k, loadErr := c.loader().Load()
	if loadErr != nil || len(k.Contexts) == 0 {
		return err
	}
	names := slices.Sorted(maps.Keys(k.Contexts))
	if similar := strictyaml.SuggestSpelling(name, names); similar != "" {
		return fmt.Errorf("%w (did you mean %q?)", err, similar)
	}
	return fmt.Errorf("%w (the kubeconfig has: %s)", err, message.OneLine(message.List(names)))
}

// usable returns an error if a proxy could not start with the kubeconfig. It runs no plugin.
func (c *connection) usable() error {
	k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: c.load})
	if err == nil {
		k.Close()
	}
	return err
}

// absolute returns the absolute form of a path, if that can be determined.
func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}
