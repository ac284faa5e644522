package cli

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

// newServe returns the command that runs the daemon of a configuration file.
func newServe(s streams) *cobra.Command {
	file := defaultConfig
	cmd := &cobra.Command{
		Use:                   "serve [--config=FILE]",
		Short:                 "Run the daemon, with per-client credentials and policies",
		Long:                  serveLong,
		Example:               serveExample,
		Args:                  noArguments,
		RunE:                  func(*cobra.Command, []string) error { return runServe(s, file) },
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&file, "config", file, "Path to the configuration file.")
	return cmd
}

// runServe serves until a signal stops it. Once all listeners are bound, it prints one line for each.
// The lines go to standard output, or to standard error if the audit log uses standard output.
func runServe(s streams, file string) (err error) {
	defer sigpipe.Catch().Release() // an audit log on standard output overrides this
	releaseReloads := holdReloads()
	defer releaseReloads()
	manager := serviceManager{log: zap.NewNop()}
	if manager.to, err = sdnotify.Systemd(); err != nil {
		return err
	}
	defer func() { manager.died(err) }()
	cfg, err := loadServed(file, config.LoadLenient)
	if err != nil {
		if _, missing := os.Stat(file); errors.Is(missing, fs.ErrNotExist) {
			return fmt.Errorf("%w; kuberelay init writes a first configuration", err)
		}
		return err
	}
	log, level, restore, err := openLog(s, cfg, append(cfg.Warnings(time.Now()), readiness.Warnings(cfg)...))
	if err != nil {
		return err
	}
	defer restore()
	manager.log = log
	inherited, err := listen.Systemd()
	if err != nil {
		return err
	}
	traces := newTraces(log)
	p := program{
		config: cfg, log: log, manager: manager, reloads: true, releaseReloads: releaseReloads,
		options: daemon.Options{
			Log: log, Level: level, Version: version(),
			ConfigFile:        file,
			Load:              func() (*config.Configuration, error) { return loadServed(file, config.LoadForReload) },
			Inherited:         inherited,
			SigningKeyFileFor: signingKeyFile,
			Tracing:           traces.forRequests(),
		},
		served: func(d *daemon.Daemon) error {
			out := s.out
			if cfg.Audit.File == audit.StandardOutput {
				out = s.err
			}
			var lines strings.Builder // one write, because a reader may end after the first line
			for _, l := range cfg.Listeners {
				fmt.Fprintf(&lines, "Serving %s on %s\n", l.Name, d.Addr(l.Name))
			}
			_, err := out.WriteString(lines.String())
			return err
		},
	}
	err = p.run()
	if neterr.Of(err) == neterr.AddressInUse {
		err = fmt.Errorf("%w; to see whether kuberelay is already running: kuberelay status%s", err, configFlag(file))
	}
	return traces.end(err)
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
