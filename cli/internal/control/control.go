package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// Exit codes of operator commands.
const (
	exitDegraded   = 3
	exitNotRunning = 4
)

// defaultControlSocket is the path in the packages' systemd unit.
const defaultControlSocket = "/run/kuberelay/admin.sock"

// completionTimeout bounds how long shell completion waits for names.
const completionTimeout = time.Second

// degradedError says that the process runs but something is wrong.
type degradedError struct{ why error }

func (e *degradedError) Error() string { return "degraded: " + e.why.Error() }

// exitCode returns the specific exit code for err, or code if there is none.
func exitCode(err error, code int) int {
	if _, degraded := errors.AsType[*degradedError](err); degraded {
		return exitDegraded
	}
	if errors.Is(err, admin.ErrNotRunning) || errors.Is(err, admin.ErrSilent) {
		return exitNotRunning
	}
	return code
}

// control finds the process that an operator's command addresses.
type control struct {
	config, socket string
}

func (c *control) addFlags(fs *pflag.FlagSet) {
	fs.StringVar(&c.config, "config", "",
		"Path to the running process's configuration file, used to find admin.controlSocket.")
	fs.StringVar(&c.socket, "control-socket", defaultControlSocket,
		"Path to the process's control socket. Takes precedence over --config.")
}

// client returns a client for the process. The caller closes it.
func (c *control) client(cmd *cobra.Command) (*admin.Client, error) {
	if c.config == "" || cmd.Flags().Changed("control-socket") {
		return newControlClient(c.socket), nil
	}
	return controlClientOf(c.config)
}

// flags returns the flags by which a suggested command reaches the same process, each with a space before it.
func (c *control) flags(cmd *cobra.Command) (text string) {
	if c.config != "" {
		text = configFlag(c.config)
	}
	if cmd.Flags().Changed("control-socket") {
		text += " --control-socket=" + message.ShellWord(c.socket)
	}
	return text
}

// controlClientOf returns a client for the process that uses a configuration file. The caller closes it.
func controlClientOf(file string) (*admin.Client, error) {
	socket, err := controlSocketOf(file)
	if err != nil {
		return nil, err
	}
	return newControlClient(socket), nil
}

// newControlClient returns a client that names the administrator behind sudo. The caller closes it.
func newControlClient(socket string) *admin.Client {
	client := admin.NewClient(socket)
	client.Login = operator.LoginUID()
	return client
}

// controlSocketOf reads as little of a configuration file as it can: an operator must be
// able to reach a process whose file has become invalid since, or names files that
// only the process can read.
func controlSocketOf(path string) (string, error) {
	data, err := strictyaml.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("--config: %w", err)
	}
	var file struct {
		HostFile string `yaml:"hostFile"`
		Admin    struct {
			ControlSocket string `yaml:"controlSocket"`
			Address       string `yaml:"address"`
		} `yaml:"admin"`
	}
	if err := strictyaml.Unmarshal(data, &file); err != nil {
		return "", fmt.Errorf("--config: %s: %w\nTo reach the running kuberelay without that file, pass --control-socket. "+
			"To find the mistake, run kuberelay check%s", path, err, configFlag(path))
	}
	socket := file.Admin.ControlSocket
	address := file.Admin.Address
	if host, err := config.ReadHost(file.HostFile, path); file.HostFile != "" && err == nil {
		socket = string(host.Expand([]byte(socket)))
		address = string(host.Expand([]byte(address)))
	}
	if socket == "" {
		return "", noControlSocketError{path, address}
	}
	return socket, nil
}

// noControlSocketError is about a configuration file that has at most an admin.address.
type noControlSocketError struct{ path, address string }

func (e noControlSocketError) Error() string {
	return "--config: " + e.path + " does not set admin.controlSocket, so its process cannot be reached: " +
		"set it to a path such as " + defaultControlSocket + ", and restart kuberelay"
}

// do sends a request to the process. A refusal becomes one error per problem.
func (c *control) do(cmd *cobra.Command, ask func(context.Context, *admin.Client) error) error {
	client, err := c.client(cmd)
	if err != nil {
		return err
	}
	defer client.Close()
	return withSocketHint(plainError(ask(cmd.Context(), client)))
}

// plainError replaces a refusal with its problems.
func plainError(err error) error {
	refused, ok := errors.AsType[*admin.RefusedError](err)
	if !ok {
		return err
	}
	var problems []error
	for _, text := range refused.Problems {
		problems = append(problems, errors.New(text))
	}
	return errors.Join(problems...)
}

// withSocketHint adds other ways to reach a process to the error about a missing control socket.
func withSocketHint(err error) error {
	if errors.Is(err, admin.ErrNoSocket) {
		return fmt.Errorf("%w (--config, --control-socket). kuberelay serve has a socket only if admin.controlSocket is set. "+
			"To reach kuberelay proxy, start it with "+
			"--admin-address=127.0.0.1:9801, and pass the same flag to kuberelay status", err)
	}
	return err
}

// suggest completes arguments from the process's status.
func (c *control) suggest(cmd *cobra.Command, names func(admin.Status) []string) ([]string, cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
	defer cancel()
	client, err := c.client(cmd)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	defer client.Close()
	status, err := client.Status(ctx)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return names(status), cobra.ShellCompDirectiveNoFileComp
}

// exactly requires one argument for each name.
func exactly(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < len(names):
			return newUsageError(cmd, fmt.Errorf("%s is missing", names[len(args)]))
		case len(args) > len(names):
			return newUsageError(cmd, fmt.Errorf("unexpected argument %q", args[len(names)]))
		}
		return nil
	}
}
