package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// Exit codes of operator commands.
const (
	ExitDegraded   = 3
	ExitNotRunning = 4
)

// defaultControlSocket is the path in the packages' systemd unit.
const defaultControlSocket = "/run/kuberelay/admin.sock"

// CompletionTimeout bounds how long shell completion waits for names.
const CompletionTimeout = time.Second

// DegradedError says that the process runs but something is wrong.
type DegradedError struct{ Why error }

func (e *DegradedError) Error() string { return "degraded: " + e.Why.Error() }

// ExitCode returns the specific exit code for err, or code if there is none.
func ExitCode(err error, code int) int {
	if _, degraded := errors.AsType[*DegradedError](err); degraded {
		return ExitDegraded
	}
	if errors.Is(err, admin.ErrNotRunning) || errors.Is(err, admin.ErrSilent) {
		return ExitNotRunning
	}
	return code
}

// Flags finds the process that an operator's command addresses.
type Flags struct {
	Config, Socket string
}

// AddFlags adds --config and --control-socket.
func (c *Flags) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&c.Config, "config", "",
		"Path to the running process's configuration file, used to find admin.controlSocket.")
	fs.StringVar(&c.Socket, "control-socket", defaultControlSocket,
		"Path to the process's control socket. Takes precedence over --config.")
}

// Client returns a client for the process. The caller closes it.
func (c *Flags) Client(cmd *cobra.Command) (*admin.Client, error) {
	if c.Config == "" || cmd.Flags().Changed("control-socket") {
		return NewClient(c.Socket), nil
	}
	return ClientOf(c.Config)
}

// Args returns the flags by which a suggested command reaches the same process, each with a space before it.
func (c *Flags) Args(cmd *cobra.Command) (text string) {
	if c.Config != "" {
		text = configfile.Flag(c.Config)
	}
	if cmd.Flags().Changed("control-socket") {
		text += " --control-socket=" + message.ShellWord(c.Socket)
	}
	return text
}

// ClientOf returns a client for the process that uses a configuration file. The caller closes it.
func ClientOf(file string) (*admin.Client, error) {
	socket, err := SocketOf(file)
	if err != nil {
		return nil, err
	}
	return NewClient(socket), nil
}

// NewClient returns a client that names the administrator behind sudo. The caller closes it.
func NewClient(socket string) *admin.Client {
	client := admin.NewClient(socket)
	client.Login = operator.LoginUID()
	return client
}

// SocketOf reads as little of a configuration file as it can: an operator must be
// able to reach a process whose file has become invalid since, or names files that
// only the process can read.
func SocketOf(path string) (string, error) {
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
			"To find the mistake, run kuberelay check%s", path, err, configfile.Flag(path))
	}
	socket := file.Admin.ControlSocket
	address := file.Admin.Address
	if host, err := config.ReadHost(file.HostFile, path); file.HostFile != "" && err == nil {
		socket = string(host.Expand([]byte(socket)))
		address = string(host.Expand([]byte(address)))
	}
	if socket == "" {
		return "", NoSocketError{path, address}
	}
	return socket, nil
}

// NoSocketError is about a configuration file that has at most an admin.address.
type NoSocketError struct{ path, Address string }

func (e NoSocketError) Error() string {
	return "--config: " + e.path + " does not set admin.controlSocket, so its process cannot be reached: " +
		"set it to a path such as " + defaultControlSocket + ", and restart kuberelay"
}

// Do sends a request to the process. A refusal becomes one error per problem.
func (c *Flags) Do(cmd *cobra.Command, ask func(context.Context, *admin.Client) error) error {
	client, err := c.Client(cmd)
	if err != nil {
		return err
	}
	defer client.Close()
	return WithSocketHint(PlainError(ask(cmd.Context(), client)))
}

// PlainError replaces a refusal with its problems.
func PlainError(err error) error {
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

// WithSocketHint adds other ways to reach a process to the error about a missing control socket.
func WithSocketHint(err error) error {
	if errors.Is(err, admin.ErrNoSocket) {
		return fmt.Errorf("%w (--config, --control-socket). kuberelay serve has a socket only if admin.controlSocket is set. "+
			"To reach kuberelay proxy, start it with "+
			"--admin-address=127.0.0.1:9801, and pass the same flag to kuberelay status", err)
	}
	return err
}

// Suggest completes arguments from the process's status.
func (c *Flags) Suggest(cmd *cobra.Command, names func(admin.Status) []string) ([]string, cobra.ShellCompDirective) {
	ctx, cancel := context.WithTimeout(cmd.Context(), CompletionTimeout)
	defer cancel()
	client, err := c.Client(cmd)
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

// Configuration returns the running process's configuration and its path. It returns nil if the file
// cannot be read, or belongs to a process with another control socket.
func (c *Flags) Configuration(cmd *cobra.Command) (_ *config.Configuration, path string) {
	path = cmp.Or(c.Config, configfile.Default)
	text, _ := strictyaml.ReadFile(path) // an operator may have only the socket
	cfg, err := config.Parse(text, path)
	if err != nil {
		return nil, ""
	}
	socketFromFlag := c.Config == "" || cmd.Flags().Changed("control-socket")
	if socketFromFlag && !sameSocket(cfg.Admin.ControlSocket, c.Socket) {
		return nil, ""
	}
	return cfg, path
}

// sameSocket reports whether two paths lead to one socket, as those in /run and /var/run do.
func sameSocket(a, b string) bool {
	return a == b || filestate.SameFile(a, b)
}

// hostsTimeout bounds the request for the list of peers. A kubeconfig also works without that list.
const hostsTimeout = 3 * time.Second

// StatusOf returns the status of the process behind a control socket. It waits for at most hostsTimeout.
func StatusOf(ctx context.Context, socket string) (admin.Status, error) {
	if socket == "" {
		return admin.Status{}, errors.New("the configuration has no admin.controlSocket")
	}
	ctx, cancel := context.WithTimeout(ctx, hostsTimeout)
	defer cancel()
	client := admin.NewClient(socket)
	defer client.Close()
	return client.Status(ctx)
}
