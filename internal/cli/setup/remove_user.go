package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/issued"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// RemovedUser says what was removed.
type RemovedUser struct {
	// Config is the absolute path of the configuration file, and Configuration its parsed content.
	Config        string
	Configuration *config.Configuration
	// Client is the name that the user's client had.
	Client string
	// Grants are the grants that the user had.
	Grants []User
	// CommonNames are the user's name, and those by which the client matched certificates.
	CommonNames []string
	// Deleted are the paths of the files that were deleted.
	Deleted  []string
	Warnings []string
}

// RemoveUser removes a Unix user's client and stored credentials from this host, and calls no cluster.
// After an error, all files are as they were.
func RemoveUser(ctx context.Context, path, name string) (r RemovedUser, err error) {
	e, err := editConfig(ctx, path)
	if err != nil {
		return r, err
	}
	defer e.unlock()
	client := findUser(e.old, name)
	if client < 0 {
		return r, fmt.Errorf("there is no user %q: kuberelay users list shows the users; "+
			"to remove another kind of client, edit %s", name, e.path)
	}
	r.Config = e.path
	r.Client = e.old.Clients[client].Name
	r.Grants = grantsOf(e.old, &e.old.Clients[client])
	r.CommonNames = []string{r.Grants[0].Name}
	for _, m := range e.old.Clients[client].Match {
		if name := issued.CommonName(m); name != "" {
			r.CommonNames = append(r.CommonNames, name)
		}
	}
	e.removeClient(client)
	var file replacement
	if file, r.Configuration, err = e.result(); err != nil {
		return r, err
	}
	if err := e.disk.replace([]replacement{file}); err != nil {
		return r, errors.Join(err, e.disk.undo())
	}
	r.Deleted, r.Warnings = deleteFiles(e.path, e.old, unusedUserCredentials(e.dir, sharedFiles(r.Configuration)))
	r.warnOfRemainingAccess()
	r.Warnings = append(r.Warnings, approverWarnings(r.Configuration, r.Grants[0].Name)...)
	return r, nil
}

// removeClient removes a client, and the stored credentials and built-in policies that only it uses.
func (e *configEdit) removeClient(client int) {
	own := e.old.Clients[client].Grants
	others := &config.Configuration{Clients: slices.Delete(slices.Clone(e.old.Clients), client, client+1)}
	only := func(uses func(config.Grant) bool) bool {
		return slices.ContainsFunc(own, uses) && !anyGrant(others, uses)
	}
	e.root.removeItem("clients", client)
	e.root.removeItems("credentials", func(i int) bool {
		name := e.old.Credentials[i].Name
		return only(func(g config.Grant) bool { return g.Credential == name }) && storedFile(e.old, name) != ""
	})
	e.removePolicies(func(name string) bool { return only(func(g config.Grant) bool { return g.Policy == name }) })
}

// warnOfRemainingAccess says where the user's credential is still in use, and how the user may still have access.
func (r *RemovedUser) warnOfRemainingAccess() {
	warn := func(format string, args ...any) { r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...)) }
	cfg := r.Configuration
	for _, u := range r.Grants {
		if u.Stored == nil {
			continue
		}
		health := healthCredential(&cfg.Clusters[slices.Index(ClusterNames(cfg), u.Cluster)])
		if health != nil && health.SameUser(u.Stored) {
			warn("health checks and discovery of the cluster %s still use a credential of %s: "+
				"replace it with kuberelay renew --kubeconfig=FILE before you revoke it", u.Cluster, u.Name)
		}
		if credentialOf(cfg, u.Credential) != nil {
			warn("%s is kept, because another client uses the credential %s", u.File, u.Credential)
		}
	}
	var byGroup []string
	for i := range cfg.Clients {
		if slices.ContainsFunc(cfg.Clients[i].Match, func(m identify.Match) bool { return m.UnixGroup != "" }) {
			byGroup = append(byGroup, cfg.Clients[i].Name)
		}
	}
	if len(byGroup) > 0 {
		warn("%s may still have access through the Unix groups of these clients: %s", r.Grants[0].Name, message.List(byGroup))
	}
}
