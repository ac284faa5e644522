package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// ClusterOptions say which cluster to add to an installation.
type ClusterOptions struct {
	// Config is the path of this host's configuration file.
	Config string
	// Admin, Context, Name, ClusterRole, ForClients and Print are as in [Options].
	Admin             clientcmd.ClientConfig
	Context           string
	Name, ClusterRole string
	ForClients        func(*config.Configuration) ([]byte, error)
	Print             func([]byte) error
	// Namespace and ServiceAccount name the service account, which may already exist. By default, the account
	// is named like the first cluster's account, and must not exist yet.
	Namespace, ServiceAccount string
	// Port is the port of the cluster's listener for kubectl. Zero selects the next free port.
	Port int
	// GrantsLike is the cluster whose grants are copied; "": nobody gets a grant.
	GrantsLike string
	// Replace gives a cluster of the configuration a new address, CA and token. It keeps its
	// listeners and grants, so Port and GrantsLike are not used.
	Replace bool
}

// AddedCluster says what was added. Of its paths, only Config, Kubeconfig and Token are set.
type AddedCluster struct {
	Result
	// Original is the path of the file of which Config is a copy; "" unless it is known to be one.
	Original string
	// Listeners are the listeners that were added for the cluster. The first is for kubectl.
	Listeners []NewListener
	// Granted are the clients that got grants.
	Granted []string
	// Former is the service account of the replaced token; nil if the account has not changed.
	Former *Account
}

// NewListener is a listener that was added.
type NewListener struct {
	Name string
	Port int
}

// AddCluster does for a further cluster what [Run] does for the first. After an error, the host and
// the cluster are as they were, or the error says what is left.
func AddCluster(ctx context.Context, o ClusterOptions) (r AddedCluster, err error) {
	e, err := editConfig(ctx, o.Config)
	if err != nil {
		return r, err
	}
	defer e.finish()
	dir := e.Path
	old := e.Old
	r.Config = e.ConfigPath
	r.Original = e.Siblings.Original
	r.Host = old.Host
	r.Kubeconfig, r.Token = configdir.ClusterFiles(dir, o.Name)
	if o.Replace {
		r.Configuration = old
		err = r.replace(ctx, o, e)
		return r, err
	}
	if err := o.check(old, r.Paths); err != nil {
		return r, err
	}
	used, err := readUsedPorts(dir, old)
	if err != nil {
		return r, err
	}
	text, err := r.edit(ctx, o, socketunit.Resolve(ctx, old), used, e.Document)
	if err != nil {
		return r, err
	}
	c, err := o.connect()
	if err != nil {
		return r, err
	}
	defer c.client.CloseIdleConnections()
	d := e.Change
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Undo(), c.undo(context.WithoutCancel(ctx)))
		}
	}()
	if err := c.checkNotServed(ctx, old); err != nil {
		return r, err
	}
	if err := r.chooseAccount(ctx, c, old.Installation); err != nil {
		return r, err
	}
	kubeconfig, err := c.kubeconfig(o.Name, r.Token)
	if err != nil {
		return r, err
	}
	d.Secret(r.Kubeconfig, kubeconfig)
	if d.Err() != nil { // before the cluster is changed
		return r, d.Failure()
	}
	manifests, err := r.manifests(ctx, c, r.Configuration)
	if err != nil {
		return r, err
	}
	token, err := r.requestToken(ctx, c)
	if err != nil {
		return r, err
	}
	d.Secret(r.Token, []byte(token))
	if d.Err() != nil {
		return r, d.Failure()
	}
	if err := o.Print(manifests); err != nil {
		return r, err
	}
	used.addListeners(r.Configuration)
	contexts, warnings := localContexts(e.Siblings, old, r.Configuration, o.ForClients)
	r.Warnings = append(r.Warnings, warnings...)
	return r, d.Replace(slices.Concat(putFile(d, dir, used.file()), contexts, []filechange.Replacement{{Path: r.Config, Content: text}}))
}

func (o *ClusterOptions) connect() (*cluster, error) {
	return connect(&Options{
		Admin: o.Admin, Context: o.Context, Name: o.Name, ClusterRole: o.ClusterRole, Namespace: o.Namespace,
		ServiceAccount: o.ServiceAccount,
	})
}

// ClusterNames returns the names of a configuration's clusters, in order.
func ClusterNames(cfg *config.Configuration) (names []string) {
	for i := range cfg.Clusters {
		names = append(names, cfg.Clusters[i].Name)
	}
	return names
}

// check returns an error if the options do not fit the installation.
func (o *ClusterOptions) check(old *config.Configuration, p Paths) error {
	clusters := ClusterNames(old)
	switch {
	case old.Host != nil && len(old.Host.Directories) > 0:
		return fmt.Errorf("this host joined with another directory than %s, which the configuration names: add clusters on one that has its files there",
			old.Host.Directories[0].From)
	case slices.Contains(clusters, o.Name):
		return fmt.Errorf("the name %s is taken by a cluster of the configuration: choose another name, or add --replace if that cluster was rebuilt or has moved", o.Name)
	case credentialOf(old, o.Name) != nil:
		return fmt.Errorf("the name %s is taken by a credential of the configuration: choose another name", o.Name)
	case o.GrantsLike != "" && !slices.Contains(clusters, o.GrantsLike):
		return fmt.Errorf("--grants-like: there is no cluster %q: the configuration has %s",
			o.GrantsLike, message.List(clusters))
	}
	for _, path := range []string{p.Kubeconfig, p.Token} {
		if filestate.Exists(path) {
			return fmt.Errorf("%s exists, and no file is replaced: move it away, or choose another name for the cluster", path)
		}
	}
	return nil
}

// chooseAccount chooses the service account. Role names end in the installation's name, which is the name
// of the first cluster's service account. If that account already exists in this cluster, another
// installation may own roles with the same names.
func (r *AddedCluster) chooseAccount(ctx context.Context, c *cluster, installation string) error {
	usual := c.forOtherAccount()
	usual.Namespace = "kube-system"
	usual.ServiceAccount = "kuberelay"
	if namespace, name, ok := strings.Cut(installation, "."); ok {
		usual.Namespace = namespace
		usual.ServiceAccount = name
	}
	const danger = "if another installation of kuberelay uses it, the printed roles would replace that one's"
	switch exists, err := usual.hasAccount(ctx); {
	case err != nil:
		return err
	case exists && c.ServiceAccount == "":
		return fmt.Errorf("the cluster already has the service account %s/%s: %s. If none does, delete the account, or keep it with --service-account=%[1]s/%[2]s",
			usual.Namespace, usual.ServiceAccount, danger)
	case exists:
		r.Warnings = append(r.Warnings, fmt.Sprintf("the cluster already has the service account %s/%s: %s",
			usual.Namespace, usual.ServiceAccount, danger))
	case c.ServiceAccount == "":
		c.Namespace = usual.Namespace
		c.ServiceAccount = usual.ServiceAccount
	}
	r.Namespace = c.Namespace
	r.ServiceAccount = c.ServiceAccount
	return nil
}
