package hostupdate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// DefaultSSH is the default of [SSH.Command]. It overrides what ssh_config may set for interactive logins: with a
// terminal, the remote command would never see the end of its input, and with a RemoteCommand, ssh refuses to run
// another. Forwardings stay, because sudo on the other host may need the agent.
const DefaultSSH = "ssh -T -o ConnectTimeout=15 -o ServerAliveInterval=15 -o RemoteCommand=none"

// remoteCommandConflict is OpenSSH's error if ssh_config has a RemoteCommand. An operator's own command gets no further
// options, because it need not be OpenSSH, and may end in arguments of its own.
const remoteCommandConflict = "Cannot execute command-line and remote command"

const (
	// sshTimeout bounds one remote command. It leaves a person time for ssh's prompts.
	sshTimeout = 5 * time.Minute
	// exitDelay is how long ssh may take to exit after a signal, and how long its output is read after
	// that. The master process of ControlPersist can keep that open.
	exitDelay = time.Second
	// sshFailure is the exit code for an error of ssh itself.
	sshFailure = 255
)

var errTerminal = errors.New("the login has a terminal, which would display the secrets, and never end the input: add -T to --ssh")

// Command is a command for another host.
type Command struct {
	// Line is a shell's command line.
	Line string
	// Input is its standard input. If Secret is set, no part of it is ever shown.
	Input  []byte
	Secret bool
}

// secret returns what has to be redacted in the command's output.
func (c Command) secret() []byte {
	if !c.Secret {
		return nil
	}
	return c.Input
}

// Output is the beginning of what ssh and a remote command have printed.
type Output struct{ Stdout, Stderr []byte }

// contains searches both outputs, because a login through a gateway can merge them.
func (o Output) contains(text string) bool {
	return bytes.Contains(o.Stdout, []byte(text)) || bytes.Contains(o.Stderr, []byte(text))
}

// SSH runs commands on other hosts.
type SSH struct {
	// Command is a shell's command line, to which the host and the remote command are appended.
	Command string
	// Sudo runs the remote command with sudo -n.
	Sudo bool
	// Stderr gets the standard error of ssh and of the remote command at once, because ssh may be waiting for the
	// operator. It is indented.
	Stderr io.Writer
}

// Run runs a command on a host. It returns the output also with an error.
func (s SSH) Run(ctx context.Context, host string, c Command) (Output, error) {
	if s.Sudo {
		c.Line = "sudo -n " + c.Line
	}
	ctx, cancel := context.WithTimeoutCause(ctx, sshTimeout, fmt.Errorf("ssh has not finished within %s", message.Duration(sshTimeout)))
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	// ssh stays in this process group, or it could not prompt at the terminal. With exec, it gets the signal.
	// env takes the assignments with which the command may begin.
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec env "+s.Command+` "$@"`, "--ssh", host, c.Line)
	stdout := &remoteOutput{onLine: func(line []byte) {
		if isEcho(line, c.Input) {
			abort(errTerminal)
		}
	}}
	stderr := &remoteOutput{onLine: func(line []byte) {
		fmt.Fprint(s.Stderr, forDisplay(line, c.secret()))
	}}
	cmd.Stdin = bytes.NewReader(c.Input)
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // so that ssh restores the terminal
	cmd.WaitDelay = exitDelay
	err := cmd.Run()
	stderr.flush()
	output := Output{stdout.kept, stderr.kept}
	exit, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		return output, nil
	case ctx.Err() != nil:
		return output, context.Cause(ctx)
	case exited && exit.ExitCode() == sshFailure && output.contains(remoteCommandConflict):
		return output, errors.New("the SSH configuration sets RemoteCommand for this host: add -o RemoteCommand=none to --ssh")
	case exited && exit.ExitCode() == sshFailure:
		return output, errors.New("ssh cannot connect or log in")
	}
	return output, err
}

// isEcho reports whether a line is a terminal's echo of the first line of the input.
func isEcho(line, input []byte) bool {
	echoed, fromTerminal := bytes.CutSuffix(line, []byte("\r\n"))
	first, _, _ := bytes.Cut(input, []byte("\n"))
	return fromTerminal && len(first) > 0 && bytes.HasSuffix(echoed, first)
}
