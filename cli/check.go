package cli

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
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/daemonuser"
	"github.com/kuberelay/kuberelay/internal/cli/history"
	"github.com/kuberelay/kuberelay/internal/cli/serviceunit"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/daemon/credscope"
	"github.com/kuberelay/kuberelay/internal/daemon/readiness"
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

Warnings go to standard error. Examples are a client without a grant, a policy
that does not allow API discovery, and a typographic quote in a value.

The exit code is 1 if there are errors.`

func newCheck(s streams) *cobra.Command {
	var c control
	var against, fileOnly bool
	cmd := &cobra.Command{
		Use:   "check [--config=FILE] [--file-only] [--against-running]",
		Short: "Validate a configuration file",
		Long:  checkLong,
		Example: `# Validate the file, then reload it
COMMAND --config=/etc/kuberelay/config.yaml && kuberelay reload

# Show whose permissions a reload would change
COMMAND --against-running`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if fileOnly {
				err = check(s, c.config, true)
			} else if err = needsSudo(c.config); err == nil {
				err = daemonuser.Of(c.config).Do(func() error { return check(s, c.config, false) })
			}
			mayReload := err == nil || errors.Is(err, errMayReload) || errors.Is(err, errUnsafe)
			if !against || !mayReload {
				return err
			}
			compareErr := c.do(cmd, func(ctx context.Context, client *admin.Client) error {
				return compare(ctx, s, client, c.config)
			})
			if err != nil && compareErr != nil {
				printWarnings(s, []string{"no preview: " + compareErr.Error()})
			}
			return cmp.Or(err, compareErr)
		},
	}
	cmd.Flags().StringVar(&c.config, "config", defaultConfig, "Path to the configuration file.")
	cmd.Flags().BoolVar(&fileOnly, "file-only", false,
		"If true, check only the configuration file, not this machine or the files that it refers to.")
	cmd.Flags().BoolVar(&against, "against-running", false,
		"If true, compare with the running configuration and show whose permissions would change.")
	cmd.Flags().StringVar(&c.socket, "control-socket", "",
		"Path to the control socket of the running process. Default: the file's admin.controlSocket.")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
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
func check(s streams, file string, fileOnly bool) error {
	load := config.Check
	if fileOnly {
		load = readShared
	}
	cfg, err := load(file)
	if found, ok := errors.AsType[strictyaml.Problems](err); ok {
		for _, problem := range found {
			fmt.Fprintln(s.out, problem)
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
		warnings = slices.Concat(lostStateWarnings(cfg, file), recordWarnings(file), warnings, cfg.AbsentUsers(), cfg.LoopWarnings(),
			cfg.KeptContexts.Warnings(), cfg.ExpiringRevocations(time.Now()), readiness.Warnings(cfg), serviceunit.Warnings(cfg, file))
	}
	printWarnings(s, warnings)
	if err := reportUnsafe(s, file, cfg); err != nil {
		return err
	}
	var but string
	if len(warnings) > 0 {
		but = ", but with " + message.Count(len(warnings), "warning")
	}
	_, err = fmt.Fprintf(s.out, "%s: ok, %s, %s, %s%s\n", file,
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
func reportUnsafe(s streams, file string, cfg *config.Configuration) error {
	if len(cfg.UnsafeSettings) == 0 {
		return nil
	}
	for _, problem := range cfg.UnsafeSettings {
		fmt.Fprintln(s.out, problem)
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

func printWarnings(s streams, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintf(s.err, "warning: %s\n", warning)
	}
}

func readShared(file string) (*config.Configuration, error) {
	content, err := strictyaml.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return config.ParseShared(content, file)
}
