package operatecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/workstation/autostart"
)

const doctorLong = `Diagnose problems with kuberelay and the systems that it depends on. Each check
passes (✓), warns (!) or fails (✗), and each problem comes with a suggested fix.

With a configuration file, the command checks:

  - the configuration, and the files and directories that it uses
  - each cluster's kubeconfig, credential and API groups
  - each API server's DNS name, TCP and TLS connection, clock and readiness
  - whom each credential authenticates as, and that it has the roles it needs
  - each OIDC issuer's DNS name, signing keys (JWKS) and clock
  - the listeners, their certificates, and the local users' kubeconfig
  - the running process and its peers

Run these checks with sudo. The command switches to kuberelay's own user.

With --token-file, it checks only a bearer token. It shows the client, person
and Kubernetes user that the token maps to, or why the token is rejected.

Without a configuration file, it checks the cluster in your kubeconfig as
"kuberelay proxy" would use it, including all known kuberelay hosts. This is the
default if ` + configfile.Default + ` does not exist, or if you pass a
connection option.

The command changes nothing and prints no credentials, but it does run
credential plugins.

The exit code is 1 if any check fails.`

// doctorFlags holds the command line's flags.
type doctorFlags struct {
	file, output string
	tokenFile    string
	timeout      time.Duration
	proxy        config.ProxyFlags
	conn         connection.Flags
	withoutFile  pflag.FlagSet    // the flags that select a kubeconfig's cluster in place of a configuration file
	notes        []doctor.Finding // come before the other findings
	contextName  string           // the examined context; "" with a configuration file
}

// NewDoctor returns the command kuberelay doctor.
func NewDoctor(s command.Streams) *cobra.Command {
	f := &doctorFlags{proxy: config.DefaultProxyFlags()}
	cmd := &cobra.Command{
		Use:   "doctor [--config=FILE [--token-file=FILE] | --kubeconfig=FILE …] [-o json]",
		Short: "Diagnose problems and suggest fixes",
		Long:  doctorLong,
		Example: `# Check this host before you start kuberelay, or to troubleshoot it
COMMAND

# Find out why an ID token is rejected
COMMAND --token-file=- < relay.token

# Check a context's cluster, including an additional API server
COMMAND --context=prod --servers=https://10.0.0.12:6443`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return f.run(cmd, s) },
	}
	command.AddGroup(cmd, "Options", func(fs *pflag.FlagSet) {
		fs.StringVar(&f.file, "config", configfile.Default, "Path to the configuration file.")
		fs.StringVar(&f.tokenFile, "token-file", "",
			"Path to a file that contains the token to check, or - for standard input.")
		fs.StringVarP(&f.output, "output", "o", "table", "Output format. One of (table|json).")
		fs.DurationVar(&f.timeout, "timeout", doctor.DefaultTimeout, "Timeout for each network operation.")
	})
	command.AddGroup(cmd, "Upstream Options, without a configuration file", func(fs *pflag.FlagSet) {
		all := pflag.NewFlagSet("", pflag.ContinueOnError)
		connection.AddUpstreamFlags(all, &f.proxy)
		fs.AddFlag(all.Lookup("servers"))
		fs.AddFlag(all.Lookup("discover-servers"))
		f.withoutFile.AddFlagSet(fs)
	})
	command.AddGroup(cmd, "Connection Options, without a configuration file", func(fs *pflag.FlagSet) {
		f.conn.AddFlags(fs, cmd.Flags())
		f.withoutFile.AddFlagSet(fs)
	})
	command.Complete(cmd, "output", "table", "json")
	command.Complete(cmd, "timeout")
	command.Complete(cmd, "servers")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	connection.CompleteKubeconfigNames(cmd, &f.conn)
	return cmd
}

func (f *doctorFlags) run(cmd *cobra.Command, s command.Streams) error {
	if f.output != "table" && f.output != "json" {
		return command.NewUsageError(cmd, fmt.Errorf("--output %q: want table or json", f.output))
	}
	if f.timeout <= 0 {
		return command.NewUsageError(cmd, fmt.Errorf("--timeout %v: want more than zero", f.timeout))
	}
	o, err := f.options(cmd)
	if _, usage := errors.AsType[*command.UsageError](err); usage {
		return err
	}
	if err != nil { // in the kubeconfig, or in the flags about it
		return f.report(s, []doctor.Finding{{
			Of: "command line", Check: "kubeconfig", Verdict: doctor.Failed, Text: err.Error(),
			Do: "name a kubeconfig that kubectl can use: kubectl --kubeconfig=FILE config view",
		}})
	}
	examine := doctor.Run
	if cmd.Flags().Changed("token-file") {
		token, err := readToken(f.tokenFile, cmd.InOrStdin())
		if err != nil {
			return err
		}
		examine = func(ctx context.Context, o doctor.Options) []doctor.Finding { return doctor.Token(ctx, o, token) }
	}
	if err := daemonuser.NeedsRoot(o.File); err != nil {
		return f.report(s, []doctor.Finding{{Of: "this host", Check: "permissions", Verdict: doctor.Failed, Text: err.Error(),
			Do: "run sudo kuberelay doctor" + configfile.Flag(o.File) + "; to check your own context instead, use --context=NAME"}})
	}
	restore, err := command.LogErrorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := command.UntilSignal(cmd.Context())
	defer stop()
	var as *daemonuser.User
	if o.File != "" {
		as = daemonuser.Of(o.File)
	}
	var found []doctor.Finding
	if err := as.Do(func() error { found = examine(ctx, o); return nil }); err != nil {
		return err
	}
	if command.Ended(ctx) {
		return errors.New("interrupted")
	}
	return f.report(s, found)
}

// options selects what to check.
func (f *doctorFlags) options(cmd *cobra.Command) (doctor.Options, error) {
	o := doctor.Options{File: f.file, Version: command.Version(), Timeout: f.timeout}
	connects := false
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if f.withoutFile.Lookup(flag.Name) != nil {
			connects = true
		}
	})
	_, err := os.Stat(f.file)
	switch chosen := cmd.Flags().Changed("config") || cmd.Flags().Changed("token-file"); {
	case chosen && connects:
		return o, command.NewUsageError(cmd, errors.New("--config cannot be combined with connection options, nor can --token-file: the configuration names its own kubeconfigs"))
	case chosen, !connects && !errors.Is(err, os.ErrNotExist):
		return o, nil
	}
	o.File = ""
	o.CacheDirectory = connection.CacheDirectory()
	// Check the original context, because going through autostart's proxy would hide the cause of a problem.
	if k, err := f.conn.Loader().Load(); err == nil {
		name := cmp.Or(f.conn.Overrides.CurrentContext, k.CurrentContext)
		original := autostart.Original(k, name)
		f.contextName = original
		if original != name {
			f.conn.Overrides.CurrentContext = original
			f.notes = []doctor.Finding{{Of: "context " + name, Check: "autostart", Verdict: doctor.OK,
				Text: fmt.Sprintf("goes through kuberelay proxy to the context %q, which is examined here", original)}}
		}
	}
	f.conn.PromoteServer(f.proxy.Servers)
	o.Config, _, err = f.proxy.Configuration(config.Connection{Load: f.conn.Load, Files: f.conn.Files, Hosts: f.conn.Hosts})
	o.Fallback = f.conn.Fallback()
	return o, err
}

// withContextName replaces the placeholder "cluster default" in headings with the kubeconfig's context.
// JSON output keeps the placeholder, which scripts may match.
func withContextName(found []doctor.Finding, name string) []doctor.Finding {
	placeholder := doctor.ClusterHeading(config.ProxyCluster)
	named := slices.Clone(found)
	for i := range named {
		if rest, ok := strings.CutPrefix(named[i].Of, placeholder); ok && name != "" {
			named[i].Of = "context " + name + rest
		}
	}
	return named
}

// report prints the findings. It returns an error if a check has failed.
func (f *doctorFlags) report(s command.Streams, found []doctor.Finding) error {
	found = slices.Concat(f.notes, found)
	failed := 0
	for _, one := range found {
		if one.Verdict == doctor.Failed {
			failed++
		}
	}
	var err error
	if f.output == "json" {
		e := json.NewEncoder(s.Out)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		err = e.Encode(map[string]any{"ok": failed == 0, "findings": append([]doctor.Finding{}, found...)})
	} else {
		_, err = s.Out.WriteString(findingsTable(withContextName(found, f.contextName)))
	}
	if err == nil && failed > 0 {
		err = fmt.Errorf("%s of %d failed", message.Count(failed, "check"), len(found))
	}
	return err
}
