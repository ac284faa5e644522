package setupcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

const rbacLong = `Print the minimal RBAC roles and bindings that kuberelay needs on a cluster, for
kubectl apply. Each credential gets permissions for the users, groups and
policies in its grants. The user in the cluster's kubeconfig gets permissions
for health checks and discovery.

For a grant without impersonation, a role gives the credential's own user what
the policy allows. Such a role is omitted if the credential is not a service
account, if "kuberelay users add" stored it, or if the role would allow
everything. To print it anyway, pass --credential or --subject.

On Kubernetes 1.36 and later, the roles use constrained impersonation: a
credential can impersonate users only for requests that the policies allow. On
older clusters, the impersonate verb lets it do everything that those users can
do. On any version, the command warns if a credential can impersonate arbitrary
users or groups, since that includes administrators.

The command queries the cluster for its version and for each credential's user
name. To run it with only the configuration file, pass --impersonation,
--subject and --probe-subject. It changes nothing and prints no credentials, but
it does run credential plugins. When run as root, it runs them as the user that
kuberelay runs as. It runs none if other users can change the configuration.`

// rbacFlags holds the command line's flags.
type rbacFlags struct {
	file, cluster, credential string
	impersonation             string
	subject, prober           string
	timeout                   time.Duration
}

// NewRBAC returns the command kuberelay rbac.
func NewRBAC(s command.Streams) *cobra.Command {
	f := &rbacFlags{}
	cmd := &cobra.Command{
		Use:   "rbac [--config=FILE] [--cluster=NAME] [options]",
		Short: "Print the RBAC roles that kuberelay needs on a cluster",
		Long:  rbacLong,
		Example: `# Apply as an administrator, and again after you change grants or policies
COMMAND --cluster=prod | kubectl --context=prod apply -f -

# Print the roles without contacting the cluster
COMMAND --cluster=prod --credential=broker \
  --impersonation=constrained --subject=ServiceAccount:kube-system/kuberelay`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return f.run(cmd, s) },
	}
	command.AddGroup(cmd, "Options", func(fs *pflag.FlagSet) {
		fs.StringVar(&f.file, "config", configfile.Default, "Path to the configuration file.")
		fs.StringVar(&f.cluster, "cluster", "", "Name of the cluster. Can be omitted if there is only one.")
		fs.StringVar(&f.credential, "credential", "",
			"Print roles for this credential only. Default: all credentials and the kubeconfig's user.")
		fs.StringVar(&f.impersonation, "impersonation", "auto",
			"Impersonation mode. One of (auto|constrained|legacy). auto uses constrained if the cluster's version supports it.")
		fs.StringVar(&f.subject, "subject", "", "Subject to bind the credential's roles to: User:NAME, Group:NAME or "+
			"ServiceAccount:NAMESPACE/NAME. Default: the credential's user, as reported by the cluster.")
		fs.StringVar(&f.prober, "probe-subject", "",
			"Subject to bind the health check and discovery roles to. Default: the kubeconfig's user, as reported by the cluster.")
		fs.DurationVar(&f.timeout, "timeout", doctor.DefaultTimeout, "Timeout for each network operation.")
	})
	command.Complete(cmd, "impersonation", "auto", "constrained", "legacy")
	for _, name := range []string{"subject", "probe-subject", "timeout"} {
		command.Complete(cmd, name)
	}
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	configfile.Complete(cmd, &f.file, "cluster", setup.ClusterNames)
	configfile.Complete(cmd, &f.file, "credential", credentialNames)
	return cmd
}

func credentialNames(c *config.Configuration) (names []string) {
	for i := range c.Credentials {
		names = append(names, c.Credentials[i].Name)
	}
	return names
}

func (f *rbacFlags) run(cmd *cobra.Command, s command.Streams) error {
	subjects, err := f.subjects()
	if err != nil {
		return command.NewUsageError(cmd, err)
	}
	cfg, err := configfile.ReadPermissions(f.file)
	if err != nil {
		return err
	}
	restore, err := command.LogErrorsOnly(s)
	if err != nil {
		return err
	}
	defer restore()
	ctx, stop := command.UntilSignal(cmd.Context())
	defer stop()
	text, err := f.manifests(ctx, s, cfg, subjects)
	if err != nil {
		return err
	}
	_, err = s.Out.Write(text)
	return err
}

// manifests returns the roles, and writes the notes about them to standard error.
func (f *rbacFlags) manifests(
	ctx context.Context, s command.Streams, cfg *config.Configuration, subjects [2]*rbac.Subject,
) (text []byte, err error) {
	cluster, err := f.selectCluster(cfg)
	if err != nil {
		return nil, err
	}
	if refused := rbac.RefusedGrants(cfg, cluster.Name); refused != "" {
		command.PrintWarnings(s, []string{refused})
	}
	var notes []string
	err = daemonuser.Of(f.file).Do(func() (err error) {
		text, notes, err = f.render(ctx, cfg, cluster, subjects)
		return err
	})
	if command.Ended(ctx) {
		return nil, errors.New("interrupted")
	}
	if err != nil {
		return nil, cmp.Or(needsSudo(f.file), err)
	}
	for _, note := range notes {
		fmt.Fprintln(s.Err, note)
	}
	return text, nil
}

// subjects validates the flags, and returns the values of --subject and --probe-subject, in that
// order. A nil subject means the user that the cluster reports.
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

// selectCluster returns the cluster to print roles for.
func (f *rbacFlags) selectCluster(cfg *config.Configuration) (config.Cluster, error) {
	if f.credential != "" && !slices.Contains(credentialNames(cfg), f.credential) {
		return config.Cluster{}, fmt.Errorf("--credential: %s has no credential %q: it has %s",
			f.file, f.credential, strings.Join(credentialNames(cfg), ", "))
	}
	names := strings.Join(setup.ClusterNames(cfg), ", ")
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

// render returns the roles as YAML, and notes about them.
func (f *rbacFlags) render(
	ctx context.Context, cfg *config.Configuration, cluster config.Cluster, subjects [2]*rbac.Subject,
) (text []byte, notes []string, err error) {
	b := binder{config: cfg, cluster: cluster, given: subjects}
	printed, _ := f.printed(cfg, cluster.Name, nil) // omitted credentials are not tried, as they may have expired
	roles := f.roles(printed, cluster.Name, f.impersonation != "legacy")
	if len(roles) == 0 {
		return nil, nil, fmt.Errorf("no grant uses credential %q on cluster %s", f.credential, cluster.Name)
	}
	unknown, err := b.unknown(roles)
	if err != nil {
		return nil, nil, err
	}
	var lookupErr error
	needsProbeUser := f.credential == "" && subjects[1] == nil
	if f.impersonation == "auto" || len(unknown) > 0 || needsProbeUser {
		b.who, lookupErr = doctor.Ask(ctx,
			doctor.Options{File: f.file, Config: cfg, Version: command.Version(), Timeout: f.timeout}, cluster, unknown)
	}
	if lookupErr != nil && f.impersonation == "auto" {
		return nil, nil, fmt.Errorf("cannot detect whether cluster %s supports constrained impersonation (set --impersonation): %w",
			cluster.Name, lookupErr)
	}
	printed, notes = f.printed(cfg, cluster.Name, b.who.Users)
	detectedConstrained := f.impersonation == "auto" && b.who.Constrained
	constrained := f.impersonation == "constrained" || detectedConstrained
	roles = f.roles(printed, cluster.Name, constrained)
	direct := rbac.DirectPermissions(printed, cluster.Name)
	var documents [][]byte
	for _, role := range roles {
		subject, err := b.subject(role.Credential, lookupErr)
		if err != nil && role.Credential == "" { // not fatal: most clusters give every user most of these permissions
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
		if note := direct[role.Credential]; note != "" {
			notes = append(notes, "note: "+note)
		}
		for _, warning := range role.Warnings() { // YAML comments go unread when the output is piped to kubectl
			notes = append(notes, "warning: "+warning)
		}
	}
	return bytes.Join(documents, []byte("---\n")), notes, nil
}

// printed returns the configuration with only the grants that get roles, and notes about the others.
func (f *rbacFlags) printed(
	cfg *config.Configuration, cluster string, users map[string]string,
) (_ *config.Configuration, notes []string) {
	if f.credential == "" && f.subject == "" {
		cfg, notes = rbac.WithoutUnsafeGrants(cfg, cluster, users)
	}
	for i := range notes {
		notes[i] = "note: " + notes[i]
	}
	return cfg, notes
}

// roles returns the roles to print, filtered by --credential.
func (f *rbacFlags) roles(cfg *config.Configuration, cluster string, constrained bool) []rbac.Role {
	return slices.DeleteFunc(rbac.Roles(cfg, cluster, constrained), func(r rbac.Role) bool {
		return f.credential != "" && r.Credential != f.credential
	})
}
