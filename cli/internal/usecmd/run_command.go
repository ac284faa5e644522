package usecmd

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"

	"go.uber.org/zap"
	"golang.org/x/term"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/internal/os/subprocess"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/workstation/runfiles"
)

// prepare writes the command's kubeconfig, and returns the command with an environment that leads
// to the listener.
func (o *runOptions) prepare(
	s command.Streams, args []string, files *runfiles.Directory, access runfiles.Access, log *zap.Logger,
) (*exec.Cmd, error) {
	var err error
	if access.ContextName, access.Context, err = o.conn.CurrentContext(); err != nil {
		return nil, err
	}
	kubeconfig, err := o.conn.Loader().Load()
	if err != nil {
		return nil, err
	}
	access.Contexts = slices.Sorted(maps.Keys(kubeconfig.Contexts))
	if err := files.WriteKubeconfig(access); err != nil {
		return nil, err
	}
	name := message.OneLine(cmp.Or(access.ContextName, runfiles.Unnamed))
	limits := runfiles.Limits{
		Description: strings.Join(append([]string{name}, o.limits...), " "),
		Narrowed:    len(o.limits) > 0,
		InUse:       o.conn.Files(),
	}
	if cluster, err := o.conn.Load(); err == nil {
		limits.InUse = append(limits.InUse, strings.TrimSuffix(cluster.Host, "/"))
		if connection.CacheDirectory() != "" && !o.proxy.FollowKubeconfig {
			clusterKey := cluster.Host + cluster.CAFile + string(cluster.CAData)
			if err := files.ShareDiscovery(access.Address, connection.CacheDirectory(), clusterKey); err != nil {
				log.Debug("cannot keep kubectl's discovery cache", zap.Error(err))
			}
		}
	}
	environment := files.Environment(os.Environ(), runtime.GOOS, limits)
	if o.shell && (term.IsTerminal(int(os.Stdin.Fd())) || slices.Contains(args, "-i")) {
		var warning string
		if args, warning, err = files.GuardShell(args, environment); err != nil {
			return nil, err
		}
		fmt.Fprintf(s.Err, "kuberelay: this shell uses the context %s with %s; exit ends it\n", name, o.describePermissions())
		if warning != "" && limits.Narrowed {
			fmt.Fprintln(s.Err, "warning:", warning)
		}
	}
	if len(environment.Ignored) > 0 {
		fmt.Fprintf(s.Err, "warning: the command uses the context %s, and not what is named by %s\n",
			name, message.List(environment.Ignored))
	}
	command := exec.CommandContext(context.Background(), args[0], args[1:]...) // the command handles signals itself
	command.Env = environment.List()
	command.Stdin = os.Stdin
	command.Stdout = s.Out
	command.Stderr = s.Err
	return command, nil
}

// runRestricted runs the command for as long as its kubeconfig leads only to the listener.
func runRestricted(command *exec.Cmd, signals <-chan os.Signal, files *runfiles.Directory, limits string) (subprocess.Exit, error) {
	command.Env = append(command.Env, runfiles.RestrictedVariable+"="+limits)
	return subprocess.ForegroundWatched(command, signals, files.Marker(), func(ctx context.Context) error {
		if err := files.WatchKubeconfig(ctx); err != nil {
			return fmt.Errorf("%w, which bypasses %s: its processes are stopped, but their last requests may have been unrestricted; "+
				"change your kubeconfig before kuberelay run, not inside it", err, message.OneLine(limits))
		}
		return nil
	})
}

// keepSaved keeps what the command has saved in its kubeconfig, and says where.
func keepSaved(s command.Streams, files *runfiles.Directory) error {
	all, err := files.KeepSaved()
	for _, kept := range all {
		fmt.Fprintf(s.Err, "warning: the command has saved a server or credential in its temporary kubeconfig, and not in yours; "+
			"it is kept in %s: copy what you need from that file, and delete it\n", kept.Path)
		if kept.NotAtHome != nil {
			fmt.Fprintf(s.Err, "warning: a reboot may delete that file, so move it; it could not be written to ~/.kube: %v\n", kept.NotAtHome)
		}
	}
	return err
}

// describePermissions says what the command may do. An enclosing kuberelay run may restrict it further.
func (o *runOptions) describePermissions() string {
	own := strings.Join(o.limits, " ")
	outer := message.OneLine(os.Getenv(runfiles.Variable))
	if outer == "" || o.conn.Kubeconfig != "" {
		return cmp.Or(own, "all of your permissions")
	}
	return fmt.Sprintf("%s (started inside kuberelay run: %s)", cmp.Or(own, "no restrictions of its own"), outer)
}
