package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/daemonuser"
	"github.com/kuberelay/kuberelay/internal/cli/doctor"
	"github.com/kuberelay/kuberelay/internal/cli/rbac"
)

const rbacLong = `Prints the RBAC roles and bindings that kuberelay needs on a cluster, for
kubectl apply, and nothing more than the configuration uses: for each
credential, the users and groups that grants name, and what their policies
allow; for the user of the cluster's kubeconfig, what health checks and
discovery ask for.

Kubernetes 1.36 and later has constrained impersonation: a credential can
impersonate these users only for the requests that the policies allow. On older
clusters, the verb impersonate allows it to do all that these users may do.
On every version, a warning says if it may impersonate any user or group,
which includes administrators.

The cluster is asked for its version, and who its credentials' users are.
--impersonation and --subject answer this if it cannot be asked. Nothing is
changed, and no credential is printed. Credential plugins are run: if root runs
this command, as the user that kuberelay runs as.`

// rbacFlags holds the command line's flags.
type rbacFlags struct {
	file, cluster, credential string
	impersonation             string
	subject, prober           string
	timeout                   time.Duration
}

func newRBAC(s streams) *cobra.Command {
	f := &rbacFlags{}
	cmd := &cobra.Command{
		Use:   "rbac [--config=FILE] [--cluster=NAME] [options]",
		Short: "Print the RBAC roles that kuberelay needs on a cluster",
		Long:  rbacLong,
		Example: `# As the cluster's administrator; again after changing grants or policies
COMMAND --cluster=prod | kubectl --context=prod apply -f -

# Without asking the cluster
COMMAND --cluster=prod --credential=broker \
  --impersonation=constrained --subject=ServiceAccount:kube-system/kuberelay`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return f.run(cmd, s) },
	}
	addGroup(cmd, "Options", func(fs *pflag.FlagSet) {
		fs.StringVar(&f.file, "config", defaultConfig, "Path of the configuration file.")
		fs.StringVar(&f.cluster, "cluster", "", "Name of the cluster. Can be omitted if there is only one.")
		fs.StringVar(&f.credential, "credential", "", "Name of the only credential to print roles for. Default: all, and the kubeconfig's user.")
		fs.StringVar(&f.impersonation, "impersonation", "auto", "How users are impersonated. One of (auto|constrained|legacy): auto is constrained if the cluster's version has it.")
		fs.StringVar(&f.subject, "subject", "", "Whom to bind the credential's roles to: User:NAME, Group:NAME or ServiceAccount:NAMESPACE/NAME. Default: the credential's user, as the cluster knows it.")
		fs.StringVar(&f.prober, "probe-subject", "", "Whom to bind the roles for health checks and discovery to. Default: the kubeconfig's user, as the cluster knows it.")
		fs.DurationVar(&f.timeout, "timeout", doctor.DefaultTimeout, "Timeout of each step that uses the network.")
	})
	complete(cmd, "impersonation", "auto", "constrained", "legacy")
	for _, name := range []string{"subject", "probe-subject", "timeout"} {
		complete(cmd, name)
	}
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	completeFromConfiguration(cmd, &f.file, "cluster", clusterNames)
	completeFromConfiguration(cmd, &f.file, "credential", credentialNames)
	return cmd
}

func credentialNames(c *config.Configuration) (names []string) {
	for i := range c.Credentials {
		names = append(names, c.Credentials[i].Name)
	}
	return names
}

func (f *rbacFlags) run(cmd *cobra.Command, s streams) error {
	subjects, err := f.subjects()
	if err != nil {
		return &usageError{cmd, err}
	}
	cfg, err := readConfiguration(f.file)
	if err != nil {
		return err
	}
	cluster, err := f.chosen(cfg)
	if err != nil {
		return err
	}
	restore, err := errorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := untilSignal(cmd.Context())
	defer stop()
	var text []byte
	var notes []string
	err = daemonuser.Of(f.file).Do(func() (err error) {
		text, notes, err = f.print(ctx, cfg, cluster, subjects)
		return err
	})
	if ended(ctx) {
		return errors.New("interrupted")
	}
	if err != nil {
		return err
	}
	for _, note := range notes {
		fmt.Fprintln(s.err, note)
	}
	_, err = s.out.Write(text)
	return err
}

// subjects reads the flags that name whom to bind roles to: that of the credential, and that of
// the kubeconfig's user. Nil is whoever the cluster says.
func (f *rbacFlags) subjects() (all [2]*rbac.Subject, err error) {
	if !slices.Contains([]string{"auto", "constrained", "legacy"}, f.impersonation) {
		return all, fmt.Errorf("--impersonation %q: want auto, constrained or legacy", f.impersonation)
	}
	if f.timeout <= 0 {
		return all, fmt.Errorf("--timeout %v: want more than zero", f.timeout)
	}
	if f.credential != "" && f.prober != "" {
		return all, errors.New("--probe-subject cannot be combined with --credential, which prints no roles for health checks")
	}
	for i, flag := range []struct{ name, value string }{{"subject", f.subject}, {"probe-subject", f.prober}} {
		if flag.value == "" {
			continue
		}
		subject, err := rbac.ParseSubject(flag.value)
		if err != nil {
			return all, fmt.Errorf("--%s %w", flag.name, err)
		}
		all[i] = &subject
	}
	return all, nil
}

// chosen returns the cluster to print roles for.
func (f *rbacFlags) chosen(cfg *config.Configuration) (config.Cluster, error) {
	if f.credential != "" && !slices.Contains(credentialNames(cfg), f.credential) {
		return config.Cluster{}, fmt.Errorf("--credential: %s has no credential %q: it has %s", f.file, f.credential, strings.Join(credentialNames(cfg), ", "))
	}
	names := strings.Join(clusterNames(cfg), ", ")
	if f.cluster == "" && len(cfg.Clusters) > 1 {
		return config.Cluster{}, fmt.Errorf("choose one cluster with --cluster: %s", names)
	}
	for i := range cfg.Clusters {
		if f.cluster == "" || cfg.Clusters[i].Name == f.cluster {
			return cfg.Clusters[i], nil
		}
	}
	return config.Cluster{}, fmt.Errorf("--cluster: %s has no cluster %q: it has %s", f.file, f.cluster, names)
}

// print returns the roles, and what to say about them.
func (f *rbacFlags) print(ctx context.Context, cfg *config.Configuration, cluster config.Cluster, subjects [2]*rbac.Subject) (text []byte, notes []string, err error) {
	b := binder{config: cfg, cluster: cluster, given: subjects}
	roles := f.roles(cfg, cluster.Name, f.impersonation != "legacy")
	if len(roles) == 0 {
		return nil, nil, fmt.Errorf("no grant uses credential %q on cluster %s", f.credential, cluster.Name)
	}
	unknown, err := b.unknown(roles)
	if err != nil {
		return nil, nil, err
	}
	var asked error
	if f.impersonation == "auto" || len(unknown) > 0 || f.credential == "" && subjects[1] == nil {
		b.who, asked = doctor.Ask(ctx, doctor.Options{Config: cfg, Version: version(), Timeout: f.timeout}, cluster, unknown)
	}
	if asked != nil && f.impersonation == "auto" {
		return nil, nil, fmt.Errorf("cannot detect whether cluster %s supports constrained impersonation (set --impersonation): %w", cluster.Name, asked)
	}
	if f.impersonation == "auto" && !b.who.Constrained {
		roles = f.roles(cfg, cluster.Name, false)
	}
	var documents [][]byte
	for _, role := range roles {
		subject, err := b.subject(role.Credential, asked)
		if err != nil && role.Credential == "" { // most clusters let every user do most of it
			notes = append(notes, fmt.Sprintf("note: the roles for health checks and discovery are left out: %v", err))
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		document, err := role.Manifest(subject)
		if err != nil {
			return nil, nil, err
		}
		documents = append(documents, document)
		if role.Warning != "" { // nobody reads the comments on their way to kubectl
			notes = append(notes, "warning: "+role.Warning)
		}
	}
	return bytes.Join(documents, []byte("---\n")), notes, nil
}

// roles returns those to print.
func (f *rbacFlags) roles(cfg *config.Configuration, cluster string, constrained bool) []rbac.Role {
	return slices.DeleteFunc(rbac.Roles(cfg, cluster, constrained), func(r rbac.Role) bool {
		return f.credential != "" && r.Credential != f.credential
	})
}
