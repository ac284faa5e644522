package connection

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// login returns a command with which the user runs the context's exec plugin, so that it can prompt for a login.
func (c *Flags) login() string {
	if c.Overrides.Context.AuthInfo != "" || !c.usesSavedLogin() { // kuberelay login has no --user
		return c.kubectlVersion()
	}
	return c.withContext("kuberelay login")
}

// usesSavedLogin reports whether the exec plugin of the context's user is kuberelay login.
func (c *Flags) usesSavedLogin() bool {
	_, current, _ := c.CurrentContext()
	k, err := c.Loader().Load()
	if err != nil || k.AuthInfos[current.AuthInfo] == nil {
		return false
	}
	return SavedLoginOf(&rest.Config{ExecProvider: k.AuthInfos[current.AuthInfo].Exec}) != ""
}

// kubectlVersion returns a kubectl command that uses the context directly.
func (c *Flags) kubectlVersion() string {
	command := c.withContext("kubectl")
	if cluster := c.Overrides.Context.Cluster; cluster != "" {
		command += " --cluster=" + message.ShellWord(cluster)
	}
	if user := c.Overrides.Context.AuthInfo; user != "" {
		command += " --user=" + message.ShellWord(user)
	}
	return command + " version"
}

// withContext makes a command name the kubeconfig files and the context, because it may be run in another
// environment, such as the shell under kuberelay run.
func (c *Flags) withContext(command string) string {
	if c.Kubeconfig != "" {
		command += " --kubeconfig=" + message.ShellWord(absolute(c.Kubeconfig))
	} else if files := os.Getenv("KUBECONFIG"); files != "" {
		command = "KUBECONFIG=" + message.ShellWord(files) + " " + command
	} else if c.Wraps {
		command += " --kubeconfig=" + message.ShellWord(c.Rules().GetDefaultFilename())
	}
	name := c.Overrides.CurrentContext
	if k, err := c.Loader().Load(); err == nil {
		name = cmp.Or(name, k.CurrentContext)
	}
	if name != "" {
		command += " --context=" + message.ShellWord(name)
	}
	return command
}

// UnusableError explains why a kubeconfig that is reloaded on changes cannot be used.
type UnusableError struct {
	error
	explanation string
}

func (e UnusableError) Unwrap() error { return e.error }

// Explain returns the text for the proxy's clients and its log. Unlike client-go's error, it quotes
// nothing of the files.
func (e UnusableError) Explain() string { return e.explanation }

// Explain adds an explanation to the error of a load.
func (c *Flags) Explain(err error) UnusableError {
	name := c.Overrides.CurrentContext
	k, loadErr := c.Loader().Load()
	if loadErr == nil {
		name = cmp.Or(name, k.CurrentContext)
	}
	contextMissing := loadErr == nil && k.Contexts[name] == nil
	gone := contextMissing || errors.Is(loadErr, fs.ErrNotExist)
	if !gone || name == "" {
		return UnusableError{err, "the kubeconfig cannot be used; to see why, run: " + c.kubectlVersion()}
	}
	text := fmt.Sprintf("the kubeconfig has no context %q", name)
	if c.Service {
		text += ": add it again, or run: kuberelay autostart --remove --context=" + message.ShellWord(name)
	}
	return UnusableError{err, text}
}

// withContextNames adds the kubeconfig's contexts to client-go's error about an unknown --context.
// If one has a similar name, it suggests only that one.
func (c *Flags) withContextNames(err error) error {
	name := c.Overrides.CurrentContext
	if err.Error() != fmt.Sprintf("context %q does not exist", name) { // the error has no type of its own
		return err
	}
	k, loadErr := c.Loader().Load()
	if loadErr != nil || len(k.Contexts) == 0 {
		return err
	}
	names := slices.Sorted(maps.Keys(k.Contexts))
	if similar := strictyaml.SuggestSpelling(name, names); similar != "" {
		return fmt.Errorf("%w (did you mean %q?)", err, similar)
	}
	return fmt.Errorf("%w (the kubeconfig has: %s)", err, message.OneLine(message.List(names)))
}

// Usable returns an error if a proxy could not start with the kubeconfig. It runs no plugin.
func (c *Flags) Usable() error {
	k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: c.Load})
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
