package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/yamledit"
)

// RemovedCluster says what was removed.
type RemovedCluster struct {
	// Config is the absolute path of the configuration file, and Configuration its parsed content.
	Config        string
	Configuration *config.Configuration
	// Original is the path of the file of which Config is a copy; "" unless it is known to be one.
	Original string
	// Account is the service account of the cluster's token; nil if kuberelay has written no token.
	Account *Account
	configdir.Deletion
	Warnings []string
}

// RemoveCluster undoes [AddCluster] on this host, and does not call the cluster, which may be gone.
// It uses Config, Name and ForClients of the options. After an error, all files are as they were.
func RemoveCluster(ctx context.Context, o ClusterOptions) (r RemovedCluster, err error) {
	e, err := editConfig(ctx, o.Config)
	if err != nil {
		return r, err
	}
	defer e.finish()
	dir := e.Path
	old := e.Old
	r.Config = e.ConfigPath
	r.Original = e.Siblings.Original
	if err := checkRemovable(old, o.Name, r.Config); err != nil {
		return r, err
	}
	used, err := readUsedPorts(dir, old)
	if err != nil {
		return r, err
	}
	text, err := withoutCluster(e.Document, old, o.Name)
	if err != nil {
		return r, err
	}
	r.Configuration, err = config.Parse(text, r.Config)
	if problems, ok := errors.AsType[strictyaml.Problems](err); ok {
		err = fmt.Errorf("the configuration still needs the cluster %s, so nothing was changed: %s: %w. Change that in %s first",
			o.Name, problems[0].Path, problems[0].Err, r.Config)
	}
	if err != nil {
		return r, err
	}
	d := e.Change
	contexts, _ := localContexts(e.Siblings, old, r.Configuration, o.ForClients) // the warnings are about new clusters
	if err := d.Replace(slices.Concat(putFile(d, dir, used.file()), contexts, []filechange.Replacement{{Path: r.Config, Content: text}})); err != nil {
		return r, errors.Join(err, d.Undo())
	}
	_, token := configdir.ClusterFiles(dir, o.Name)
	r.Account = accountIn(token)
	r.Deletion, r.Warnings = deleteUnused(e.Siblings, old, r.Configuration, nil)
	return r, nil
}

// checkRemovable returns an error unless a cluster and its listeners can be removed. Only listeners that
// [AddCluster] created are removable, because others may also issue tokens or serve logins.
func checkRemovable(cfg *config.Configuration, name, file string) error {
	var needing []string
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; l.Cluster == name && (!isSharedTCP(l) || !strings.HasSuffix(l.Name, "-"+name)) {
			needing = append(needing, l.Name)
		}
	}
	switch names := ClusterNames(cfg); {
	case !slices.Contains(names, name):
		return fmt.Errorf("there is no cluster %q: name one of the configuration, which has %s", name, message.List(names))
	case len(names) == 1:
		return fmt.Errorf("%s is the last cluster, and kuberelay needs one: add another first, replace it with kuberelay clusters add %[1]s --replace, or uninstall kuberelay (docs/recovery.md#uninstall)", name)
	case len(needing) > 0:
		return fmt.Errorf("the cluster %s is still needed by listeners that kuberelay clusters add has not made: %s. In %s, remove them, or only the field cluster of the shared ones. "+
			"Do not give them another cluster: the contexts of %[1]s could then reach it", name, message.List(needing), file)
	}
	return nil
}

// withoutCluster returns the text of a configuration without a cluster, its listeners, its grants, and
// the credentials that nothing else uses.
func withoutCluster(file *yamledit.Document, cfg *config.Configuration, name string) ([]byte, error) {
	file.Root.RemoveItems("clusters", func(i int) bool { return cfg.Clusters[i].Name == name })
	file.Root.RemoveItems("listeners", func(i int) bool { return cfg.Listeners[i].Cluster == name })
	// here and elsewhere record where each credential is used.
	here := map[string]bool{name: true}
	elsewhere := map[string]bool{}
	note := func(credential, cluster string) {
		if cluster == name {
			here[credential] = true
		} else {
			elsewhere[credential] = true
		}
	}
	for i := range cfg.Clients {
		grants := cfg.Clients[i].Grants
		file.Root.Field("clients").Item(i).RemoveItems("grants", func(j int) bool { return grants[j].Cluster == name })
		for _, g := range grants {
			note(g.Credential, g.Cluster)
		}
	}
	for i := range cfg.Credentials {
		if t := cfg.Credentials[i].ServiceAccountToken; t != nil {
			note(cfg.Credentials[i].Name, t.Cluster)
			note(t.Credential, t.Cluster)
		}
	}
	file.Root.RemoveItems("credentials", func(i int) bool {
		return here[cfg.Credentials[i].Name] && !elsewhere[cfg.Credentials[i].Name]
	})
	return file.Encode()
}
