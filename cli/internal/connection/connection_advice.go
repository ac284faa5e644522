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

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// login returns a command with which the user runs the context's exec plugin, so that it can prompt for a login.
func (c *connection) login() string {
	if c.overrides.Context.AuthInfo != "" || !c.usesSavedLogin() { // kuberelay login has no --user
		return c.kubectlVersion()
	}
	return c.withContext("kuberelay login")
}

// usesSavedLogin reports whether the exec plugin of the context's user is kuberelay login.
func (c *connection) usesSavedLogin() bool {
	_, current, _ := c.currentContext()
	k, err := c.loader().Load()
	if err != nil || k.AuthInfos[current.AuthInfo] == nil {
		return false
	}
	return savedLoginOf(&rest.Config{ExecProvider: k.AuthInfos[current.AuthInfo].Exec}) != ""
}

// kubectlVersion returns a kubectl command that uses the context directly.
func (c *connection) kubectlVersion() string {
	command := c.withContext("kubectl")
	if cluster := c.overrides.Context.Cluster; cluster != "" {
		command += " --cluster=" + message.ShellWord(cluster)
	}
	if user := c.overrides.Context.AuthInfo; user != "" {
		command += " --user=" + message.ShellWord(user)
	}
	return command + " version"
}

// withContext makes a command name the kubeconfig files and the context, because it may be run in another
// environment, such as the shell under kuberelay run.
func (c *connection) withContext(command string) string {
	if c.kubeconfig != "" {
		command += " --kubeconfig=" + message.ShellWord(absolute(c.kubeconfig))
	} else if files := os.Getenv("KUBECONFIG"); files != "" {
		command = "KUBECONFIG=" + message.ShellWord(files) + " " + command
	} else if c.wraps {
		command += " --kubeconfig=" + message.ShellWord(c.rules().GetDefaultFilename())
	}
	name := c.overrides.CurrentContext
	if k, err := c.loader().Load(); err == nil {
		name = cmp.Or(name, k.CurrentContext)
	}
	if name != "" {
		command += " --context=" + message.ShellWord(name)
	}
	return command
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
		return unusableError{err, "the kubeconfig cannot be used; to see why, run: " + c.kubectlVersion()}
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
