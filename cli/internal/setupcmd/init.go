package setupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
	"github.com/kuberelay/kuberelay/internal/os/accounts"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const initLong = `Set up "kuberelay serve" so that users reach the cluster under their own
identities. By default, it serves only users of this machine. With --host, the
machine also serves remote users, and more hosts can join it.

Using an administrator's kubeconfig, the command:

  1. Creates a service account with no permissions, and gets a token for it.
  2. Writes the configuration, the token, a certificate authority (CA),
     certificates and a kubeconfig for the users to /etc/kuberelay.
  3. Prints the RBAC roles that the service account needs, for kubectl apply.

For single sign-on with OpenID Connect (OIDC), add --issuer, --client-id and
--groups. The output includes the login command to give to your users.

The administrator's credential is not copied, and no file is overwritten. If a
step fails, the earlier steps are rolled back. If you installed the package, the
secrets are owned by the user kuberelay.

With --own-credentials, you need no administrator, and nothing is created in the
cluster. The kubeconfig's token or certificate is copied, and used only for
health checks and discovery. Then add each user with "kuberelay users add NAME
--credential-from=KUBECONFIG".

To prepare an existing installation for more hosts, pass only --host. This edits
config.yaml and saves the original as config.yaml.before.`

// Flags that several commands have.
const (
	addressUsage = "IP address at which the other hosts reach this one. Default: the address that its name resolves to."
	dirUsage     = "Directory for all files, instead of /etc/kuberelay and the directories in /run and /var."
)

// initFlags holds the command line's flags.
type initFlags struct {
	setup.Options
	kubeconfig, dir, account, issuerAuthority string
}

// NewInit returns the command kuberelay init.
func NewInit(s command.Streams) *cobra.Command {
	f := &initFlags{}
	cmd := &cobra.Command{
		Use:   "init (--users=NAME,… | --issuer=URL … | --own-credentials) [options]",
		Short: "Create the initial configuration for kuberelay serve",
		Long:  initLong,
		Example: `# As root, set up access for two users of this machine
COMMAND --kubeconfig=admin.kubeconfig --users=alice,bob \
  --cluster-role=view > roles.yaml
kubectl --kubeconfig=admin.kubeconfig apply -f roles.yaml

# Without an administrator, prepare for users with their own credentials
COMMAND --own-credentials --kubeconfig=my.kubeconfig

# Set up single sign-on for people on their own machines
COMMAND --kubeconfig=admin.kubeconfig --host=bastion-1.example.org \
  --issuer=https://login.example.org --client-id=kuberelay \
  --groups=engineering,data --cluster-role=view > roles.yaml

# Prepare an existing installation for more hosts
COMMAND --host=bastion-1.example.org`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := f.complete(cmd.Flags()); err != nil {
				return command.NewUsageError(cmd, err)
			}
			if len(f.Users)+len(f.Team.Groups) == 0 && !f.OwnCredentials {
				return f.grow(cmd, s)
			}
			return f.run(cmd, s)
		},
	}
	fs := cmd.Flags()
	fs.StringSliceVar(&f.Users, "users", nil,
		"Local Unix users to give access to. They have the same user names in the cluster. Comma-separated; can be repeated.")
	fs.BoolVar(&f.OwnCredentials, "own-credentials", false, "If true, create no service account: each user brings "+
		"their own token or certificate.")
	fs.StringVar(&f.kubeconfig, "kubeconfig", "", "Path to an administrator's kubeconfig, or to any user's with "+
		"--own-credentials. Default: same as kubectl.")
	fs.StringVar(&f.Context, "context", "", "Name of the kubeconfig's context. Default: the current one.")
	fs.StringVar(&f.Name, "name", "prod", "Name of the cluster in the configuration.")
	fs.StringVar(&f.Policy, "policy", "read-only",
		"Policy for the users. One of (read-only|everything). read-only does not allow reading Secrets.")
	fs.StringVar(&f.ClusterRole, "cluster-role", "",
		"ClusterRole to bind the users and groups to, such as view. Default: none; only their existing role bindings apply.")
	fs.StringVar(&f.account, "service-account", "kube-system/kuberelay",
		"NAMESPACE/NAME of the service account to create. If the default one exists, a number is added to its name.")
	fs.StringVar(&f.Host, "host", "",
		"DNS name or IP address at which remote clients reach this host. Default: serve only users of this machine.")
	fs.StringVar(&f.SharedName, "shared-name", "",
		"DNS name or IP address shared by all hosts, such as a load balancer's. Default: users' contexts point to one host.")
	fs.StringVar(&f.Address, "address", "", addressUsage)
	fs.StringVar(&f.MetricsAddress, "metrics-address", "",
		"HOST:PORT for Prometheus and load balancers, such as :9802. It serves only /metrics, /healthz and /readyz. Default: none.")
	fs.StringVar(&f.dir, "dir", "", dirUsage)
	f.addTeamFlags(cmd)
	command.Complete(cmd, "policy", "read-only", "everything")
	command.Complete(cmd, "cluster-role", "view", "edit", "admin")
	for _, name := range []string{"users", "context", "name", "service-account", "host", "shared-name", "address", "metrics-address"} {
		command.Complete(cmd, name)
	}
	_ = cmd.MarkFlagDirname("dir")
	return cmd
}

// complete checks the flags, and fills in the options that follow from them.
func (f *initFlags) complete(fs *pflag.FlagSet) (err error) {
	f.Layout = packagedLayout()
	if f.dir != "" {
		dir, err := filepath.Abs(f.dir)
		if err != nil {
			return err
		}
		f.Layout = setup.Layout{Config: dir, Run: dir, Log: dir, State: dir}
	}
	if f.Namespace, f.ServiceAccount, err = splitAccount(f.account); err != nil {
		return err
	}
	f.NewAccount = !fs.Changed("service-account")
	_, statErr := os.Stat(filepath.Join(f.Layout.Config, filepath.Base(configfile.Default)))
	grows := f.Host != "" && statErr == nil // an existing installation is prepared for more hosts
	if grows && fs.Changed("shared-name") {
		return fmt.Errorf("%s has a configuration: add sharedName to its listeners, and run kuberelay renew (docs/one-name.md#set-a-shared-name)",
			f.Layout.Config)
	}
	newInstallationFlags := []string{
		"users", "kubeconfig", "context", "name", "policy", "cluster-role", "service-account", "issuer",
		"metrics-address", "own-credentials",
	}
	if grows && slices.ContainsFunc(newInstallationFlags, fs.Changed) {
		return fmt.Errorf("%s has a configuration: to prepare it for further hosts, use only --host, --address and --dir; for a new installation, choose another directory with --dir",
			f.Layout.Config)
	}
	if err := cmp.Or(f.checkOwnCredentials(fs), f.checkTeam()); err != nil {
		return err
	}
	if _, err := hosts.ParseSharedName(f.SharedName); err != nil && fs.Changed("shared-name") {
		return fmt.Errorf("--shared-name %.140q: %w", f.SharedName, err)
	}
	switch reserved := slices.IndexFunc(f.Users, isReservedUser); {
	case f.Address != "" && f.Host == "":
		return errors.New("--address needs --host")
	case f.SharedName != "" && f.Host == "":
		return errors.New("--shared-name needs --host, the name of this machine alone")
	case len(f.Users)+len(f.Team.Groups) == 0 && !grows && !f.OwnCredentials:
		return errors.New("--users is missing: name users of this machine, such as --users=alice,bob, or people who log in with --issuer, --client-id and --groups; " +
			"without a cluster administrator, use --own-credentials")
	case partOfDistinguishedName(f.Users) != "":
		return fmt.Errorf("--users: %q is a part of a distinguished name: name the users that people log in as",
			partOfDistinguishedName(f.Users))
	case reserved >= 0:
		return fmt.Errorf("--users: %q is not a person: name the users that people log in as%s",
			f.Users[reserved], aboutRoot(f.Users[reserved]))
	case f.Policy != "read-only" && f.Policy != "everything":
		return fmt.Errorf("--policy %q: want read-only or everything", f.Policy)
	}
	return nil
}

func isReservedUser(name string) bool {
	if name == "root" || strings.HasPrefix(name, "system:") {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), accounts.Wait)
	defer cancel()
	u, err := accounts.UserNamed(ctx, name) // a client cannot match root's and nobody's IDs by a name
	return err == nil && (u.Uid == "0" || u.Uid == "65534")
}

// aboutRoot says how root gets access, if name is root's.
func aboutRoot(name string) string {
	if name != "root" {
		return ""
	}
	return ". To give root access, add a client with match: [{uid: 0}] to the configuration"
}

// splitAccount splits the value of --service-account.
func splitAccount(account string) (namespace, name string, err error) {
	namespace, name, _ = strings.Cut(account, "/")
	if len(content.IsDNS1123Label(namespace))+len(content.IsDNS1123Subdomain(name)) > 0 {
		err = fmt.Errorf("--service-account %q: want NAMESPACE/NAME, in lower case", account)
	}
	return namespace, name, err
}

// packagedLayout returns the directories that the package's unit uses.
func packagedLayout() setup.Layout {
	return setup.Layout{
		Config: filepath.Dir(configfile.Default), Run: "/run/kuberelay",
		Log: "/var/log/kuberelay", State: "/var/lib/kuberelay", Owner: configfile.ServiceUser(),
	}
}

func (f *initFlags) run(cmd *cobra.Command, s command.Streams) error {
	restore, err := command.LogErrorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := command.RollBackOnSignal(cmd.Context())
	defer stop()
	if err := f.checkIssuer(ctx); err != nil {
		return err
	}
	f.Admin = connection.AdminKubeconfig(f.kubeconfig, f.Context)
	f.ForClients = localKubeconfig(ctx)
	f.Print = command.PrintTo(s.Out)
	r, err := setup.Run(ctx, f.Options)
	if err != nil {
		return err
	}
	if f.OwnCredentials { // root must not open the files that another user's kubeconfig refers to
		f.Admin = connection.AdminKubeconfig(r.Kubeconfig, "")
	}
	// The service account can discover servers only after its roles were applied.
	failover := connection.AboutFailover(ctx, doctor.Options{File: r.Config}, config.Connection{Load: f.Admin.ClientConfig})
	command.WriteOutcome(s, r.Warnings, f.outcome(r)+failover)
	return nil
}

// outcome says what was set up, and what to do next.
func (f *initFlags) outcome(r setup.Result) string {
	steps := []string{applyRoles(f.ClusterRole, r), "Remove the administrator's kubeconfig from this machine."}
	credential := aboutToken
	if f.OwnCredentials {
		steps = []string{"For each user: kuberelay users add NAME --credential-from=KUBECONFIG" + configfile.Flag(r.Config)}
		credential = aboutHealthCredential
	}
	steps = append(steps, "Start: "+configfile.StartCommand(r.Config))
	if len(f.Users) > 0 {
		steps = append(steps, fmt.Sprintf("As a user: kubectl --kubeconfig=%s get pods", message.ShellWord(r.ClientKubeconfig)))
	}
	if command := loginCommand(r.Configuration); command != "" {
		steps = append(steps, "Give people this command: "+command)
	}
	ports := ""
	if r.Host != nil {
		steps = append(steps, fmt.Sprintf("For each further host: kuberelay hosts add NAME%s > NAME.bundle",
			configfile.Flag(r.Config)))
		if len(f.Users) > 0 {
			steps = append(steps,
				fmt.Sprintf("For a user's own machine: kuberelay kubeconfig --client=%s%s > %[1]s.kubeconfig",
					r.Configuration.Clients[0].Name, configfile.Flag(r.Config)))
		}
		ports = fmt.Sprintf("Clients reach this host at TCP port 8443. Other hosts reach it at %s: UDP and TCP port 7946, and TCP port 7947.\n",
			r.Host.Address)
	}
	return fmt.Sprintf("Wrote %s. Next:\n%s%s%s%s", r.Config, numbered(steps),
		ports+aboutProxies(setup.EgressProxies(r.Configuration)), aboutBackup(r.Config, r.State), credential(r))
}

// aboutBackup says what a backup needs.
func aboutBackup(file, state string) string {
	return fmt.Sprintf("Back up all of %s, which has the CA key, and %s, which has the revocations: see docs/recovery.md#back-up-and-restore.\n",
		filepath.Dir(file), state)
}

// applyRoles returns the instruction to apply the printed roles, the first step after setting up a cluster.
func applyRoles(clusterRole string, r setup.Result) string {
	if clusterRole == "" {
		return "Apply the printed roles with kubectl apply, and give the users roles of their own."
	}
	var subjects []string
	for _, user := range r.BoundUsers {
		subjects = append(subjects, "user "+user)
	}
	for _, group := range r.BoundGroups {
		subjects = append(subjects, "group "+group)
	}
	return fmt.Sprintf("Apply the printed roles with kubectl apply. They give the ClusterRole %s to: %s.",
		clusterRole, cmp.Or(strings.Join(subjects, ", "), "nobody"))
}

// aboutProxies says which clusters are reached through an egress proxy.
func aboutProxies(proxies []setup.EgressProxy) string {
	var b strings.Builder
	for _, p := range proxies {
		fmt.Fprintf(&b, "kuberelay reaches the cluster %s through the proxy %s, which is the proxy-url in %s.\n",
			p.Cluster, p.URL, p.Kubeconfig)
	}
	return b.String()
}

// aboutToken says when a new token expires, and how to revoke it.
func aboutToken(r setup.Result) string {
	if r.Secret != "" {
		return fmt.Sprintf(`The cluster shortens tokens, so kuberelay's token comes from a Secret and does not expire.
Everyone who may read Secrets in the namespace %s can use it.
To revoke it, with that cluster's context:
  kubectl delete secret %s --namespace=%[1]s
`, r.Namespace, r.Secret)
	}
	return fmt.Sprintf(`The token expires on %s. To renew it, or to revoke it with that cluster's context:
  kuberelay renew --kubeconfig=admin.kubeconfig%s
  kubectl delete serviceaccount %s --namespace=%s
`, r.Expires.UTC().Format(time.DateOnly), configfile.Flag(r.Config), r.ServiceAccount, r.Namespace)
}

// grow prepares an existing installation for further hosts.
func (f *initFlags) grow(cmd *cobra.Command, s command.Streams) error {
	ctx, stop := command.RollBackOnSignal(cmd.Context())
	defer stop()
	r, err := setup.Grow(ctx, f.Options)
	if err != nil {
		return err
	}
	command.WriteOutcome(s, r.Warnings, fmt.Sprintf(`Added to %s, whose previous content is in %s:
  - %s
Other hosts reach this one at %s. Next:
  1. Restart: %s
  2. For each further host: kuberelay hosts add NAME%s > NAME.bundle
%s`, r.Config, filepath.Base(r.Backup), strings.Join(append(r.Changes, "hostFile, with this host's name and address"), "\n  - "),
		r.Host.Address, configfile.RestartCommand(r.Config), configfile.Flag(r.Config), aboutBackup(r.Config, "the state file")))
	return nil
}

// localKubeconfig returns a func that writes the kubeconfig for a host's own users.
func localKubeconfig(ctx context.Context) func(*config.Configuration) ([]byte, error) {
	return func(c *config.Configuration) ([]byte, error) {
		c = socketunit.Resolve(ctx, c)
		w := &kubeconfigOptions{listener: setup.LocalListener, command: "kuberelay"}
		l, err := listenerOf(c, w.listener)
		if err != nil {
			return nil, err
		}
		if host, port, _ := net.SplitHostPort(l.Address); port != "" && (host == "" || net.ParseIP(host).IsUnspecified()) {
			w.server = net.JoinHostPort("127.0.0.1", port) // the host's name may lead to a router
		}
		k, _, err := w.kubeconfig(ctx, c)
		if err != nil {
			return nil, err
		}
		if uidSocket(c) == "" && slices.ContainsFunc(c.Listeners, socketunit.IsNamed) {
			return nil, errors.New("it is unknown which Unix socket issues tokens")
		}
		return clientcmd.Write(*k)
	}
}
