package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/daemonuser"
	"github.com/kuberelay/kuberelay/internal/daemon/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

const checkLong = `Reads a configuration file as kuberelay serve does, and prints everything that
is wrong with it, one line per problem:

  FILE:LINE: FIELD: what is wrong

The files that the configuration names (kubeconfigs, tokens, certificates) are
read and checked as well, and so is what serve needs to start: the state file,
the places of the audit log and the sockets, and this host's addresses. So run
it on the host. If root runs it, it acts as the user that kuberelay runs as. No
API server is contacted and no credential plugin is run. Warnings go to standard
error: for example a client without a grant, a policy without discovery, or a
typographic quote in a value.

With --file-only, it checks a copy away from the hosts, as in CI: it reads no
other file, not even the hostFile, and looks at nothing on this machine.

With --against-running, it also asks the running process whose rights a reload
would change, and whether it may remove recordings.

The exit code is 1 if anything is wrong.`

func newCheck(s streams) *cobra.Command {
	var c control
	var against, fileOnly bool
	cmd := &cobra.Command{
		Use:   "check [--config=FILE] [--file-only] [--against-running]",
		Short: "Check a configuration file",
		Long:  checkLong,
		Example: `# Before a reload
COMMAND --config=/etc/kuberelay/config.yaml && kuberelay reload

# Whose rights would change?
COMMAND --against-running`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if fileOnly {
				err = check(s, c.config, true)
			} else {
				err = daemonuser.Of(c.config).Do(func() error { return check(s, c.config, false) })
			}
			if err != nil || !against {
				return err
			}
			return c.do(cmd, func(ctx context.Context, client *admin.Client) error { return compare(ctx, s, client, c.config) })
		},
	}
	cmd.Flags().StringVar(&c.config, "config", defaultConfig, "The configuration file.")
	cmd.Flags().BoolVar(&fileOnly, "file-only", false, "If true, check only the file itself, and not this machine or the files that it names.")
	cmd.Flags().BoolVar(&against, "against-running", false, "If true, also say whose rights would change.")
	cmd.Flags().StringVar(&c.socket, "control-socket", "", "Path of the control socket of the running process. Default: the file's admin.controlSocket.")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

// check prints the problems to standard output, where other programs read them. The
// error says how many there are.
func check(s streams, file string, fileOnly bool) error {
	load := config.Check
	if fileOnly {
		load = readShared
	}
	cfg, err := load(file)
	if found, ok := errors.AsType[config.Problems](err); ok {
		for _, problem := range found {
			fmt.Fprintln(s.out, problem)
		}
		return fmt.Errorf("%s in %s", message.Count(len(found), "problem"), file)
	}
	if err != nil {
		return err
	}
	warnings := cfg.Warnings(time.Now())
	if !fileOnly {
		warnings = slices.Concat(warnings, cfg.AbsentUsers(), cfg.ExpiringRevocations(time.Now()))
		warnOfLostState(s, cfg, file)
	}
	for _, warning := range warnings {
		fmt.Fprintf(s.err, "warning: %s\n", warning)
	}
	_, err = fmt.Fprintf(s.out, "%s: ok, %s, %s, %s\n", file,
		message.Count(len(cfg.Clusters), "cluster"), message.Count(len(cfg.Clients), "client"), message.Count(len(cfg.Listeners), "listener"))
	return err
}

func readShared(file string) (*config.Configuration, error) {
	content, err := strictyaml.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return config.ParseShared(content, file)
}

// compare prints whose rights change if a file replaces the one in effect.
func compare(ctx context.Context, s streams, client *admin.Client, file string) error {
	content, err := strictyaml.ReadFile(file)
	if err != nil {
		return err
	}
	changes, err := client.Compare(ctx, content)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(s.out, comparisonText(changes))
	return err
}

func comparisonText(changes []string) string {
	var rights, recordings string
	for _, change := range changes {
		if strings.HasPrefix(change, configdiff.AboutRecordings) {
			recordings += "\nAfter a reload, " + change + "."
		} else {
			rights += "\n  " + change
		}
	}
	if rights == "" {
		return "A reload changes nobody's rights." + recordings
	}
	return "A reload changes rights:" + rights + recordings
}
