package source

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"time"

	"golang.org/x/term"
	"k8s.io/apimachinery/pkg/runtime/schema"
	execauth "k8s.io/client-go/plugin/pkg/client/auth/exec"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/subprocess"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const (
	// execTimeout bounds one run of a plugin. interactiveTimeout applies instead if the plugin may
	// prompt the user.
	execTimeout        = 60 * time.Second
	interactiveTimeout = 5 * time.Minute
	// DaemonTimeout bounds one run in a daemon, unless another time is configured.
	DaemonTimeout = 20 * time.Second
	// execWaitDelay is how long the output of a plugin that has ended may stay open: a
	// daemon that it started may hold it forever.
	execWaitDelay = 2 * time.Second
	// maxExecOutput is how many bytes a plugin may print. More is an error; client-go has no limit.
	maxExecOutput = 1 << 20
	// maxInstallHint bounds what an error quotes of the kubeconfig's installHint.
	maxInstallHint = 500
)

// execPlugin runs a client-go credential plugin, see
// https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins
// and KEP-541. client-go's own runner has no timeout and no context, and lets
// one slow plugin hold every request (kubernetes/kubernetes#108849).
type execPlugin struct {
	config *clientcmdapi.ExecConfig
	group  schema.GroupVersion
	info   map[bool]string // KUBERNETES_EXEC_INFO by whether it is interactive
	tty    terminal
	// anyVersion accepts output of each supported API version, where the user cannot configure one.
	anyVersion bool
	// lenient is for a person's own plugin: see execCredential.
	lenient bool
	// environment returns the plugin's environment, besides the configured variables. If it is nil, the
	// plugin inherits this process's whole environment.
	environment func() []string
	// trust returns an error if the program must not be run now. It is nil for a plugin from the
	// user's own kubeconfig.
	trust func(*exec.Cmd) error
}

// terminal is the part of the process's terminal that a plugin may use.
type terminal struct {
	stdin, stderr       *os.File
	stdinTTY, stderrTTY bool
	// device is the path at which the terminal gets a plugin's messages in place of stderr; "" if it does not.
	device string
}

// attended reports whether a person may be at the terminal. A plugin can then ask for something
// whatever its interactiveMode is: in a browser, or at /dev/tty as gpg and ssh do.
func (t terminal) attended() bool { return t.stdinTTY || t.stderrTTY }

func terminalOf(stdin, stderr *os.File) terminal {
	t := terminal{
		stdin: stdin, stdinTTY: term.IsTerminal(int(stdin.Fd())),
		stderr: stderr, stderrTTY: term.IsTerminal(int(stderr.Fd())),
	}
	// A person who pipes the output, as into tee, must still see a login prompt. One who sends it to a
	// file or /dev/null wants none of it on the terminal.
	if info, err := stderr.Stat(); err == nil && info.Mode()&fs.ModeNamedPipe != 0 && t.stdinTTY {
		t.device = "/dev/tty"
		if runtime.GOOS == "windows" {
			t.device = "CONOUT$"
		}
	}
	return t
}

// interactivePlugin returns the source for an exec plugin in a process that a person runs.
func interactivePlugin(c *rest.Config) (*Source, error) {
	p, err := newExecPlugin(c)
	if err != nil {
		return nil, err
	}
	return p.interactiveSource(), nil
}

// trustedPlugin is like interactivePlugin, but checks the program's permissions before each run. Unlike
// [daemonPlugin], it passes on the whole environment: a cluster's plugin may read systemd's credentials.
func trustedPlugin(c *rest.Config) (*Source, error) {
	p, err := newExecPlugin(c)
	if err != nil {
		return nil, err
	}
	p.trust = fileperm.Command
	return p.interactiveSource(), nil
}

// interactiveSource returns a source whose plugin may use this process's terminal.
func (p *execPlugin) interactiveSource() *Source {
	p.tty = terminalOf(os.Stdin, os.Stderr)
	p.lenient = true
	if p.tty.attended() {
		return p.source(interactiveTimeout)
	}
	return p.source(execTimeout)
}

// newExecPlugin checks the plugin's settings, with client-go's error texts, and runs nothing.
// The plugin has no terminal.
func newExecPlugin(c *rest.Config) (*execPlugin, error) {
	config := c.ExecProvider
	group, err := execGroup(config.APIVersion)
	if err != nil {
		return nil, err
	}
	if config.Command == "" {
		return nil, errors.New("exec plugin: the command is missing")
	}
	if err := execauth.ValidatePluginPolicy(config.PluginPolicy); err != nil {
		return nil, fmt.Errorf("invalid plugin policy: %w", err)
	}
	switch config.InteractiveMode {
	case clientcmdapi.NeverExecInteractiveMode, clientcmdapi.IfAvailableExecInteractiveMode,
		clientcmdapi.AlwaysExecInteractiveMode:
	default:
		return nil, fmt.Errorf("exec plugin %s: unknown interactiveMode: %q", config.Command, config.InteractiveMode)
	}
	p := &execPlugin{config: config, group: group}
	if p.info, err = execInfo(c, group); err != nil {
		return nil, fmt.Errorf("exec plugin %s: %w", config.Command, err)
	}
	return p, nil
}

func (p *execPlugin) source(timeout time.Duration) *Source {
	return &Source{Kind: "exec plugin " + p.config.Command, Identity: p.identity(), Fetch: p.fetch, Timeout: timeout}
}

// identity covers everything that decides what the plugin returns, so that a change in another part
// of the kubeconfig does not run the plugin again.
func (p *execPlugin) identity() Identity {
	parts := []string{"exec", p.config.Command, p.group.String(), p.info[false], string(p.config.InteractiveMode), "args"}
	parts = append(parts, p.config.Args...)
	parts = append(parts, "env")
	for _, e := range p.config.Env {
		parts = append(parts, e.Name, e.Value)
	}
	parts = append(parts, "policy", string(p.config.PluginPolicy.PolicyType))
	for _, entry := range p.config.PluginPolicy.Allowlist {
		parts = append(parts, entry.Command)
	}
	return Identify(parts...)
}

// interactive decides whether the plugin gets this process's standard input.
func (p *execPlugin) interactive() (bool, error) {
	switch p.config.InteractiveMode {
	case clientcmdapi.AlwaysExecInteractiveMode:
		if !p.tty.stdinTTY {
			return false, errors.New("the plugin needs a terminal (interactiveMode: Always), and standard input is not one: log in with it by hand first, or use another user of the kubeconfig")
		}
		if subprocess.TerminalTaken() {
			return false, loginError{errors.New("it needs the terminal (interactiveMode: Always), which the shell under kuberelay run is using: leave that shell, and start it again")}
		}
		if p.config.StdinUnavailable {
			return false, errors.New("the plugin needs standard input (interactiveMode: Always), which is in use")
		}
		return true, nil
	case clientcmdapi.IfAvailableExecInteractiveMode:
		return p.tty.stdinTTY && !p.config.StdinUnavailable && !subprocess.TerminalTaken(), nil
	default:
		return false, nil
	}
}

// fetch runs the plugin once. Its errors quote nothing of the plugin's output.
func (p *execPlugin) fetch(ctx context.Context) (*Credential, error) {
	interactive, err := p.interactive()
	if err != nil {
		return nil, err
	}
	stdout, err := p.run(ctx, interactive)
	if err != nil {
		return nil, err
	}
	status, err := p.decode(stdout)
	if err != nil {
		return nil, err
	}
	return execCredential(status, time.Now(), p.lenient)
}

func (p *execPlugin) run(ctx context.Context, interactive bool) ([]byte, error) {
	stdout := &subprocess.Output{Limit: maxExecOutput}
	cmd := exec.CommandContext(ctx, filepath.Clean(p.config.Command), p.config.Args...)
	cmd.Env = os.Environ()
	if p.environment != nil {
		cmd.Env = p.environment()
	}
	for _, e := range p.config.Env {
		cmd.Env = append(cmd.Env, e.Name+"="+e.Value)
	}
	cmd.Env = append(cmd.Env, "KUBERNETES_EXEC_INFO="+p.info[interactive])
	cmd.Stdout = stdout
	cmd.WaitDelay = execWaitDelay
	if p.tty.stderrTTY {
		// Prompts and the plugin's own explanations are for the user. Without a terminal, standard error
		// may be a log. The plugin's messages are then discarded, because they may contain a token.
		cmd.Stderr = p.tty.stderr
	} else if p.tty.device != "" {
		if device, err := os.OpenFile(p.tty.device, os.O_WRONLY, 0); err == nil { // a process may have no controlling terminal
			defer device.Close()
			if !subprocess.InBackground(device) {
				cmd.Stderr = device
			}
		}
	}
	if interactive {
		cmd.Stdin = p.tty.stdin
		endPrompt := subprocess.BeginPrompt()
		defer endPrompt()
	}
	if !p.tty.attended() || subprocess.TerminalTaken() { // In its own process group it could not read from the terminal.
		subprocess.OwnGroup(cmd)
	}
	if err := permitted(cmd, p.config.PluginPolicy); err != nil {
		return nil, err
	}
	var err error
	if p.trust != nil {
		err = p.trust(cmd)
	}
	if err == nil {
		err = cmd.Run()
	}
	switch exit := (*exec.ExitError)(nil); {
	case errors.As(err, new(*fileperm.Error)):
		return nil, err
	case stdout.Exceeded():
		return nil, fmt.Errorf("the output is larger than %d bytes", maxExecOutput)
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return stdout.Bytes(), nil
	case ctx.Err() != nil && !p.tty.attended():
		return nil, fmt.Errorf("stopped: %w: if the plugin waits for a login, run it in a terminal first", context.Cause(ctx))
	case ctx.Err() != nil:
		return nil, fmt.Errorf("stopped: %w", context.Cause(ctx))
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		return nil, p.notInstalled()
	case errors.As(err, &exit) && !p.tty.attended() && p.isLogin():
		return nil, needsLoginError{exitError(exit.ExitCode())}
	case errors.As(err, &exit):
		return nil, exitError(exit.ExitCode())
	default:
		return nil, fmt.Errorf("cannot run the plugin: %w", err)
	}
}

// isLogin reports whether the plugin is kuberelay login.
func (p *execPlugin) isLogin() bool {
	return subprocess.Name(p.config.Command) == "kuberelay" && len(p.config.Args) > 0 && p.config.Args[0] == "login"
}

// exitError is the exit code of a plugin that has failed.
type exitError int

func (e exitError) Error() string { return e.Brief() + ": run the plugin by hand to see why" }

// Brief returns the error without its advice, for a caller that adds the command to run.
func (e exitError) Brief() string { return "exit code " + strconv.Itoa(int(e)) }

// needsLoginError is a failure of kuberelay login while nobody is at a terminal.
type needsLoginError struct{ exitError }

func (e needsLoginError) Error() string {
	return e.Brief() + ": run kuberelay login in a terminal, then try again"
}

// NeedsLogin tells package auth to give this advice with a command that names the kubeconfig.
func (needsLoginError) NeedsLogin() {}

// loginError is a failure whose text says how to log in.
type loginError struct{ error }

func (e loginError) Unwrap() error { return e.error }

// NamesCommand tells package auth that the error already names a command to run, so it adds none.
func (loginError) NamesCommand() {}

// notInstalled is the error of a missing plugin, with the kubeconfig's hint on one line.
func (p *execPlugin) notInstalled() error {
	hint := message.OneLine(p.config.InstallHint)
	if hint == "" {
		return errors.New("not installed, or its directory is not in PATH")
	}
	return errors.New("not installed: " + message.Cut(hint, maxInstallHint))
}

// Plugin returns the user of a credential plugin of client.authentication.k8s.io/v1 or v1beta1 that runs in a daemon,
// without a terminal. It checks the settings as if they were in a kubeconfig, and does not run the plugin.
func Plugin(command string, args []string, env map[string]string) (*User, error) {
	if err := CheckProgram(command); err != nil {
		return nil, err
	}
	if filepath.Base(command) != command { // a run cleans the path, and would look up ./name in PATH
		var err error
		if command, err = filepath.Abs(command); err != nil {
			return nil, fmt.Errorf("cannot resolve the plugin's path: %w", err)
		}
	}
	config := &clientcmdapi.ExecConfig{
		Command:         command,
		Args:            args,
		APIVersion:      "client.authentication.k8s.io/v1",
		InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		config.Env = append(config.Env, clientcmdapi.ExecEnvVar{Name: name, Value: env[name]})
	}
	plugin, err := newExecPlugin(&rest.Config{Host: PlaceholderServer, ExecProvider: config})
	if err != nil {
		return nil, err
	}
	plugin.confine()
	plugin.anyVersion = true
	return &User{Source: plugin.source(DaemonTimeout)}, nil
}
