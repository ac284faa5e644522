package setupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/install/serviceunit"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/reload/credscope"
	"github.com/kuberelay/kuberelay/internal/status/readiness"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

const checkLong = `Validate a configuration file, and print one line for each problem:

  FILE:LINE: FIELD: what is wrong

Run the command on the kuberelay host. It also checks the files that the
configuration refers to (kubeconfigs, tokens and certificates), the state file,
the paths of the audit log and sockets, and the host's addresses. When run as
root, it switches to the user that kuberelay runs as. It does not contact API
servers, run credential plugins, or check whether credentials have expired.

To validate a file elsewhere, such as in CI, use --file-only. That skips all
checks of the machine and of other files, including the hostFile.

To preview a reload, use --against-running. That shows whose permissions would
change, which other changes can affect access or need a restart, and whether
recordings might be deleted. The preview does not affect the exit code.

To review a change, use --against with the earlier version of the file. That
shows the same changes to permissions and access. With --file-only, it needs
nothing but the two files.

Warnings go to standard error. Examples are a client without a grant, a group
that hides a wider one, and a policy that does not allow API discovery.

The exit code is 1 if there are errors.`

// checkFlags holds the command line's flags.
type checkFlags struct {
	control.Flags
	against                  string
	againstRunning, fileOnly bool
}

// NewCheck returns the command kuberelay check.
func NewCheck(s command.Streams) *cobra.Command {
	f := &checkFlags{}
	cmd := &cobra.Command{
		Use:   "check [--config=FILE] [--file-only] [--against=FILE | --against-running]",
		Short: "Validate a configuration file",
		Long:  checkLong,
		Example: `# Validate the file, then reload it
COMMAND --config=/etc/kuberelay/config.yaml && kuberelay reload

# Show whose permissions a reload would change
COMMAND --against-running

# Show whose permissions a pull request changes
COMMAND --file-only --config=config.yaml \
  --against=<(git show main:config.yaml)`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return f.run(cmd, s) },
	}
	cmd.Flags().StringVar(&f.Config, "config", configfile.Default, "Path to the configuration file.")
	cmd.Flags().BoolVar(&f.fileOnly, "file-only", false,
		"If true, check only the configuration file, not this machine or the files that it refers to.")
	cmd.Flags().StringVar(&f.against, "against", "",
		"Path to an earlier version of the file. Show whose permissions change from that version.")
	cmd.Flags().BoolVar(&f.againstRunning, "against-running", false,
		"If true, compare with the running configuration and show whose permissions would change.")
	cmd.Flags().StringVar(&f.Socket, "control-socket", "",
		"Path to the control socket of the running process. Default: the file's admin.controlSocket.")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	_ = cmd.MarkFlagFilename("against", "yaml", "yml")
	return cmd
}

func (f *checkFlags) run(cmd *cobra.Command, s command.Streams) error {
	switch {
	case cmd.Flags().Changed("against") && f.against == "":
		return command.NewUsageError(cmd, errors.New("--against is empty: name the earlier version of the file"))
	case f.against != "" && f.againstRunning:
		return command.NewUsageError(cmd, errors.New("--against cannot be combined with --against-running"))
	}
	file := &sharedFile{path: f.Config}
	err := f.validate(s, file)
	mayReload := err == nil || errors.Is(err, errMayReload) || errors.Is(err, errUnsafe)
	var compareErr error
	switch {
	case mayReload && f.against != "":
		compareErr = compareFiles(s, &sharedFile{path: f.against}, file)
	case mayReload && f.againstRunning:
		compareErr = f.Do(cmd, func(ctx context.Context, client *admin.Client) error {
			return compare(ctx, s, client, f.Config)
		})
	}
	if err != nil && compareErr != nil {
		command.PrintWarnings(s, []string{"no preview: " + compareErr.Error()})
	}
	return cmp.Or(err, compareErr)
}

func (f *checkFlags) validate(s command.Streams, file *sharedFile) error {
	if f.fileOnly {
		return check(s, file, true)
	}
	if err := needsSudo(f.Config); err != nil {
		return err
	}
	return daemonuser.Of(f.Config).Do(func() error { return check(s, file, false) })
}

// needsSudo returns an error if the current user needs sudo to read a configuration's files.
func needsSudo(file string) error {
	if err := daemonuser.NeedsRoot(file); err != nil {
		return fmt.Errorf("%w: run this command with sudo", err)
	}
	return nil
}

// check prints the problems to standard output, where other programs read them. The
// error says how many there are.
func check(s command.Streams, shared *sharedFile, fileOnly bool) error {
	file := shared.path
	load := shared.parse
	if !fileOnly {
		load = func() (*config.Configuration, error) { return config.Check(file) }
	}
	cfg, err := load()
	if found, ok := errors.AsType[strictyaml.Problems](err); ok {
		for _, problem := range found {
			fmt.Fprintln(s.Out, problem)
		}
		summary := summarizeProblems(file, found)
		if errors.Is(summary, errMayReload) { // such problems can last, and must not hide what a reload would refuse
			cfg, _ = config.LoadForReload(file)
		}
		if cfg == nil {
			return summary
		}
		return errors.Join(summary, reportUnsafe(s, file, cfg))
	}
	if err != nil {
		return err
	}
	warnings := cfg.Warnings(time.Now())
	if !fileOnly {
		warnings = slices.Concat(control.LostStateWarnings(cfg, file), recordWarnings(file), warnings, cfg.AbsentUsers(), cfg.LoopWarnings(),
			cfg.KeptContexts.Warnings(), cfg.ExpiringRevocations(time.Now()), readiness.Warnings(cfg), serviceunit.Warnings(cfg, file))
	}
	command.PrintWarnings(s, warnings)
	if err := reportUnsafe(s, file, cfg); err != nil {
		return err
	}
	var but string
	if len(warnings) > 0 {
		but = ", but with " + message.Count(len(warnings), "warning")
	}
	_, err = fmt.Fprintf(s.Out, "%s: ok, %s, %s, %s%s\n", file,
		message.Count(len(cfg.Clusters), "cluster"), message.Count(len(cfg.Clients), "client"),
		message.Count(len(cfg.Listeners), "listener"), but)
	return err
}

// recordWarnings warns of a damaged history of updates, or record of starting clusters. The daemon reads neither, so
// it need not be able to.
func recordWarnings(file string) (warnings []string) {
	_, ofHistory := history.Read(filepath.Dir(file))
	_, ofStarts := setup.StartCluster(filepath.Dir(file), "")
	for _, err := range []error{ofHistory, ofStarts} {
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			warnings = append(warnings, err.Error())
		}
	}
	return warnings
}

// errMayReload marks a failed check of a configuration that a reload may still accept.
var errMayReload = errors.New("a reload is refused if one of their entries is new or changed")

// errUnsafe marks a failed check of a configuration that has [config.Configuration.UnsafeSettings].
var errUnsafe = errors.New("kuberelay would load the file, but report an error, and refuse the matches and grants that are affected")

// reportUnsafe prints the unsafe settings of a configuration as problems. It returns nil if there are none.
func reportUnsafe(s command.Streams, file string, cfg *config.Configuration) error {
	if len(cfg.UnsafeSettings) == 0 {
		return nil
	}
	for _, problem := range cfg.UnsafeSettings {
		fmt.Fprintln(s.Out, problem)
	}
	return fmt.Errorf("%s in %s: %w", message.Count(len(cfg.UnsafeSettings), "unsafe setting"), file, errUnsafe)
}

// summarizeProblems counts the problems. If all are with files that a running daemon can do without, it also says
// what they block.
func summarizeProblems(file string, found strictyaml.Problems) error {
	count := message.Count(len(found), "problem")
	onlyCredentials := true
	for _, problem := range found {
		if errors.As(problem, new(*unavailable.PartError)) {
			onlyCredentials = false
		} else if !errors.As(problem, new(*unavailable.FileError)) {
			return fmt.Errorf("%s in %s", count, file)
		}
	}
	if !onlyCredentials {
		return fmt.Errorf("%s in %s; only files that it names fail: %w; a start would fail", count, file, errMayReload)
	}
	summary := fmt.Errorf("%s in %s; only credential files fail: %w", count, file, errMayReload)
	cfg, err := config.LoadLenient(file)
	if err == nil && credscope.CheckStart(cfg) != nil {
		return fmt.Errorf("%w; a start would fail, because a shared credential or most credentials are unusable", summary)
	}
	return summary
}
