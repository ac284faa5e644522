package cli

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
)

const initLong = `Sets up kuberelay serve for users of this machine, who then call the cluster
under their own names.

With an administrator's kubeconfig, it creates a service account without rights
and requests a token for it. It writes the configuration, the token, a
certificate and a kubeconfig for the users to /etc/kuberelay, and prints the
roles that the service account needs, for kubectl apply.

The administrator's credential is not copied, and no file is replaced. If a step
fails, the earlier ones are undone. If the package is installed, the secrets
belong to its user kuberelay.`

// initFlags holds the command line's flags.
type initFlags struct {
	setup.Options
	kubeconfig, dir, account string
}

func newInit(s streams) *cobra.Command {
	f := &initFlags{}
	cmd := &cobra.Command{
		Use:   "init --users=NAME,… [--kubeconfig=FILE] [options]",
		Short: "Write a first configuration for kuberelay serve",
		Long:  initLong,
		Example: `# As root
COMMAND --kubeconfig=admin.kubeconfig --users=alice,bob \
  --cluster-role=view > roles.yaml
kubectl --kubeconfig=admin.kubeconfig apply -f roles.yaml`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.complete(); err != nil {
				return &usageError{cmd, err}
			}
			return f.run(cmd, s)
		},
	}
	fs := cmd.Flags()
	fs.StringSliceVar(&f.Users, "users", nil, "Users of this machine, who have the same names at the cluster. Comma-separated; can be repeated.")
	fs.StringVar(&f.kubeconfig, "kubeconfig", "", "Path of an administrator's kubeconfig. Default: as for kubectl.")
	fs.StringVar(&f.Context, "context", "", "Name of the kubeconfig's context. Default: the current one.")
	fs.StringVar(&f.Name, "name", "prod", "Name of the cluster in the configuration.")
	fs.StringVar(&f.Policy, "policy", "read-only", "What kuberelay lets the users do. One of (read-only|everything): read-only excludes secrets.")
	fs.StringVar(&f.ClusterRole, "cluster-role", "", "ClusterRole to bind the users to, such as view. Default: none, and they have the roles that the cluster has for their names.")
	fs.StringVar(&f.account, "service-account", "kube-system/kuberelay", "NAMESPACE/NAME of the service account to create.")
	fs.StringVar(&f.dir, "dir", "", "Directory for all files, in place of /etc/kuberelay and those in /run and /var.")
	complete(cmd, "policy", "read-only", "everything")
	complete(cmd, "cluster-role", "view", "edit", "admin")
	for _, name := range []string{"users", "context", "name", "service-account"} {
		complete(cmd, name)
	}
	_ = cmd.MarkFlagDirname("dir")
	return cmd
}

// complete checks the flags, and fills in the options that follow from them.
func (f *initFlags) complete() (err error) {
	f.Namespace, f.ServiceAccount, _ = strings.Cut(f.account, "/")
	switch reserved := slices.IndexFunc(f.Users, func(name string) bool { return name == "root" || strings.HasPrefix(name, "system:") }); {
	case len(f.Users) == 0:
		return errors.New("--users is missing: name users of this machine, such as --users=alice,bob")
	case reserved >= 0:
		return fmt.Errorf("--users: %q is not a person: name the users that people log in as", f.Users[reserved])
	case f.Policy != "read-only" && f.Policy != "everything":
		return fmt.Errorf("--policy %q: want read-only or everything", f.Policy)
	case len(content.IsDNS1123Label(f.Namespace))+len(content.IsDNS1123Subdomain(f.ServiceAccount)) > 0:
		return fmt.Errorf("--service-account %q: want NAMESPACE/NAME, in lower case", f.account)
	}
	if f.dir == "" {
		f.Layout = setup.Layout{Config: filepath.Dir(defaultConfig), Run: "/run/kuberelay", Log: "/var/log/kuberelay", State: "/var/lib/kuberelay", Owner: serviceUser()}
		return nil
	}
	dir, err := filepath.Abs(f.dir)
	f.Layout = setup.Layout{Config: dir, Run: dir, Log: dir, State: dir}
	return err
}

// serviceUser returns the user that the package runs kuberelay as; nil if there is none.
func serviceUser() *setup.Owner {
	u, err := user.Lookup("kuberelay")
	if err != nil {
		return nil
	}
	uid, _ := strconv.Atoi(u.Uid)
	gid, _ := strconv.Atoi(u.Gid)
	return &setup.Owner{UID: uid, GID: gid}
}

func (f *initFlags) run(cmd *cobra.Command, s streams) error {
	restore, err := errorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := untilSignal(cmd.Context())
	defer stop()
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = f.kubeconfig
	f.Admin = clientcmd.NewInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{CurrentContext: f.Context}, os.Stdin)
	f.ForClients = func(c *config.Configuration) ([]byte, error) {
		k, _, err := (&kubeconfigOptions{listener: "kubectl", command: "kuberelay"}).kubeconfig(ctx, c)
		if err != nil {
			return nil, err
		}
		return clientcmd.Write(*k)
	}
	f.Print = func(manifests []byte) error {
		_, err := s.out.Write(manifests)
		return err
	}
	r, err := setup.Run(ctx, f.Options)
	if err != nil {
		return err
	}
	if r.Shortened {
		r.Warnings = append(r.Warnings, "the cluster grants no token for a year: renew it with a timer, or use an exec plugin as the credential")
	}
	for _, warning := range r.Warnings {
		fmt.Fprintln(s.err, "warning: "+warning)
	}
	start, roles := "kuberelay serve", "."
	switch {
	case f.dir != "":
		start += " --config=" + r.Config
	case f.Layout.Owner != nil:
		start = "systemctl enable --now kuberelay"
	}
	if f.ClusterRole == "" {
		roles = ", and give the users roles of their own."
	}
	_, err = fmt.Fprintf(s.err, `Wrote %s. Next:
  1. Apply the printed roles with kubectl apply%s
  2. Remove the administrator's kubeconfig from this machine.
  3. Start: %s
  4. As a user: kubectl --kubeconfig=%s get pods
The token expires on %s. To renew it, as an administrator:
  kubectl create token %s --namespace=%s --duration=8760h > %s
`, r.Config, roles, start, r.ClientKubeconfig, r.Expires.UTC().Format(time.DateOnly), f.ServiceAccount, f.Namespace, r.Token)
	return err
}
