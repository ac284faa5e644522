package setupcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/process"
	sdnotify "github.com/kuberelay/kuberelay/cli/internal/sdnotify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
	"github.com/kuberelay/kuberelay/internal/status/readiness"
)

const serveLong = `Run the kuberelay daemon with the clusters and listeners in a configuration
file, until it receives SIGTERM or SIGINT. "kuberelay init" writes such a file
for your cluster. All paths in it must be absolute.

A shared listener authenticates each client by Unix user, bearer token, client
certificate (mTLS) or OpenID Connect (OIDC). Each client has its own cluster
credential, policy and rate limits.

The file is reloaded when it changes, on SIGHUP, and when you run
"kuberelay reload". A reload is atomic, and unchanged parts keep running without
interruption.`

const serveExample = `# Check a configuration, then serve it
kuberelay check --config=/etc/kuberelay/config.yaml
COMMAND --config=/etc/kuberelay/config.yaml`

// NewServe returns the command that runs the daemon of a configuration file.
func NewServe(s command.Streams) *cobra.Command {
	file := configfile.Default
	cmd := &cobra.Command{
		Use:                   "serve [--config=FILE]",
		Short:                 "Run the daemon, with per-client credentials and policies",
		Long:                  serveLong,
		Example:               serveExample,
		Args:                  command.NoArguments,
		RunE:                  func(*cobra.Command, []string) error { return runServe(s, file) },
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&file, "config", file, "Path to the configuration file.")
	return cmd
}

// runServe serves until a signal stops it. Once all listeners are bound, it prints one line for each.
// The lines go to standard output, or to standard error if the audit log uses standard output.
func runServe(s command.Streams, file string) (err error) {
	defer sigpipe.Catch().Release() // an audit log on standard output overrides this
	releaseReloads := process.HoldReloads()
	defer releaseReloads()
	manager := process.ServiceManager{Log: zap.NewNop()}
	if manager.To, err = sdnotify.Systemd(); err != nil {
		return err
	}
	defer func() { manager.Died(err) }()
	cfg, err := loadServed(file, config.LoadLenient)
	if err != nil {
		if _, missing := os.Stat(file); errors.Is(missing, fs.ErrNotExist) {
			return fmt.Errorf("%w; kuberelay init writes a first configuration", err)
		}
		return err
	}
	log, level, restore, err := process.OpenLog(s, cfg, append(cfg.Warnings(time.Now()), readiness.Warnings(cfg)...))
	if err != nil {
		return err
	}
	defer restore()
	manager.Log = log
	inherited, err := listen.Systemd()
	if err != nil {
		return err
	}
	traces := process.NewTraces(log)
	p := process.Program{
		Config: cfg, Log: log, Manager: manager, Reloads: true, ReleaseReloads: releaseReloads,
		Options: daemon.Options{
			Log: log, Level: level, Version: command.Version(),
			ConfigFile:        file,
			Load:              func() (*config.Configuration, error) { return loadServed(file, config.LoadForReload) },
			Inherited:         inherited,
			SigningKeyFileFor: signingKeyFile,
			Tracing:           traces.ForRequests(),
		},
		Served: func(d *daemon.Daemon) error {
			out := s.Out
			if cfg.Audit.File == audit.StandardOutput {
				out = s.Err
			}
			var lines strings.Builder // one write, because a reader may end after the first line
			for _, l := range cfg.Listeners {
				fmt.Fprintf(&lines, "Serving %s on %s\n", l.Name, d.Addr(l.Name))
			}
			_, err := out.WriteString(lines.String())
			return err
		},
	}
	err = p.Run()
	if neterr.Of(err) == neterr.AddressInUse {
		err = fmt.Errorf("%w; to see whether kuberelay is already running: kuberelay status%s", err, configfile.Flag(file))
	}
	return traces.End(err)
}

// loadServed reads the configuration file. If it names no state file, systemd's
// StateDirectory= provides a place for one.
func loadServed(file string, load func(string) (*config.Configuration, error)) (*config.Configuration, error) {
	cfg, err := load(file)
	if err != nil {
		return nil, err
	}
	if cfg.StateFile == "" {
		cfg.StateFile = decision.SystemdStateFile()
	}
	return cfg, nil
}

// signingKeyFile returns the path of the key that signs the tokens for kuberelay credential. It is in
// systemd's RuntimeDirectory=, or else next to the socket that issues the tokens. It returns "" if
// there is neither.
func signingKeyFile(cfg *config.Configuration) string {
	if directory, _, _ := strings.Cut(os.Getenv("RUNTIME_DIRECTORY"), ":"); directory != "" {
		return filepath.Join(directory, "credential.key")
	}
	if socket := uidSocket(cfg); socket != "" && !strings.HasPrefix(socket, "@") {
		return socket + ".key" // instances may share the directory, but must not share a key
	}
	return ""
}
