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

const rbacLong = `Print the minimal RBAC roles and bindings that kuberelay needs on a cluster, for
kubectl apply. Each credential gets permissions for the users, groups and
policies in its grants. The user in the cluster's kubeconfig gets permissions
for health checks and discovery.

On Kubernetes 1.36 and later, the roles use constrained impersonation: a
credential can impersonate users only for requests that the policies allow. On
older clusters, the impersonate verb lets it do everything that those users can
do. On any version, the command warns if a credential can impersonate arbitrary
users or groups, since that includes administrators.

The command queries the cluster for its version and for each credential's user
name. To run it offline, pass --impersonation and --subject. It changes nothing
and prints no credentials, but it does run credential plugins. When run as root,
it runs them as the user that kuberelay runs as.`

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
		Example: `# Apply as an administrator, and again after you change grants or policies
COMMAND --cluster=prod | kubectl --context=prod apply -f -

# Print the roles without contacting the cluster
COMMAND --cluster=prod --credential=broker \
  --impersonation=constrained --subject=ServiceAccount:kube-system/kuberelay`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return f.run(cmd, s) },
	}
	addGroup(cmd, "Options", func(fs *pflag.FlagSet) {
		fs.StringVar(&f.file, "config", defaultConfig, "Path to the configuration file.")
		fs.StringVar(&f.cluster, "cluster", "", "Name of the cluster. Can be omitted if there is only one.")
		fs.StringVar(&f.credential, "credential", "", "Print roles for this credential only. Default: all credentials and the kubeconfig's user.")
		fs.StringVar(&f.impersonation, "impersonation", "auto", "Impersonation mode. One of (auto|constrained|legacy). auto uses constrained if the cluster's version supports it.")
		fs.StringVar(&f.subject, "subject", "", "Subject to bind the credential's roles to: User:NAME, Group:NAME or "+
			"ServiceAccount:NAMESPACE/NAME. Default: the credential's user, as reported by the cluster.")
		fs.StringVar(&f.prober, "probe-subject", "", "Subject to bind the health check and discovery roles to. Default: the kubeconfig's user, as reported by the cluster.")
		fs.DurationVar(&f.timeout, "timeout", doctor.DefaultTimeout, "Timeout for each network operation.")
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
