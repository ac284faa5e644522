package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// RemovedUser says what was removed.
type RemovedUser struct {
	// Config is the absolute path of the configuration file, and Configuration its parsed content.
	Config        string
	Configuration *config.Configuration
	// Original is the path of the file of which Config is a copy; "" unless it is known to be one.
	Original string
	// Client is the name that the user's client had.
	Client string
	// Grants are the grants that the user had.
	Grants []User
	// CommonNames are the user's name, and those by which the client matched certificates.
	CommonNames []string
	configdir.Deletion
	Warnings []string
}

// RemoveUserOptions say which user is removed.
type RemoveUserOptions struct {
	// Config is the path of this host's configuration file.
	Config string
	Name   string
	// Revoke, unless nil, locks the user out. It is called after all checks, with the configuration that still has the
	// user's client. If it fails, no file is changed.
	Revoke func(r *RemovedUser, before *config.Configuration, client *config.Client) error
}

// RemoveUser removes a user's client and stored credentials from this host, and calls no cluster.
// After an error, all files are as they were.
//
// It fails while a grant lists the user as the approver client:NAME, because the configuration would be invalid
// without that client. It lifts no revocation, so a revoked name still refuses a later user of that name.
func RemoveUser(ctx context.Context, o RemoveUserOptions) (r RemovedUser, err error) {
	e, err := editConfig(ctx, o.Config)
	if err != nil {
		return r, err
	}
	defer e.finish()
	find := e.existingUser
	if o.Revoke != nil {
		find = e.userToRevoke
	}
	client, err := find(o.Name)
	if err != nil {
		return r, err
	}
	r.Config = e.ConfigPath
	r.Original = e.Siblings.Original
	r.Client = e.Old.Clients[client].Name
	r.Grants = grantsOf(e.Old, &e.Old.Clients[client])
	r.CommonNames = []string{r.Grants[0].Name}
	for _, m := range e.Old.Clients[client].Match {
		if name := issued.CommonName(m); name != "" {
			r.CommonNames = append(r.CommonNames, name)
		}
	}
	e.removeClient(client)
	var file filechange.Replacement
	if file, r.Configuration, err = e.result(); err != nil {
		return r, err
	}
	revoke := func() error {
		if o.Revoke == nil {
			return nil
		}
		if err := e.Siblings.CheckNotCopy("revoke a user of the running kuberelay"); err != nil {
			return err
		}
		return o.Revoke(&r, e.Old, &e.Old.Clients[client])
	}
	if err := e.Change.ReplaceAfter([]filechange.Replacement{file}, revoke); err != nil {
		return r, errors.Join(err, e.Change.Undo())
	}
	r.Deletion, r.Warnings = e.Siblings.DeleteFiles(e.Old, unusedUserCredentials(e.Path, configdir.SharedFiles(r.Configuration)), nil)
	r.Warnings = append(r.Warnings, e.recordStart(r.Client, "")...)
	r.warnOfUsedCredentials()
	if isUnixUser(&e.Old.Clients[client]) {
		if o.Revoke == nil { // a revocation refuses the Unix user under every client
			r.warnOfGroups()
		}
		r.Warnings = append(r.Warnings, approverWarnings(r.Configuration, r.Grants[0].Name)...)
	}
	return r, nil
}

// removeClient removes a client, and the stored credentials and built-in policies that only it uses.
func (e *configEdit) removeClient(client int) {
	own := e.Old.Clients[client].Grants
	others := &config.Configuration{Clients: slices.Delete(slices.Clone(e.Old.Clients), client, client+1)}
	only := func(uses func(config.Grant) bool) bool {
		return slices.ContainsFunc(own, uses) && !anyGrant(others, uses)
	}
	e.Root.RemoveItem("clients", client)
	e.Root.RemoveItems("credentials", func(i int) bool {
		name := e.Old.Credentials[i].Name
		return only(func(g config.Grant) bool { return g.Credential == name }) && storedFile(e.Old, name) != ""
	})
	e.removePolicies(func(name string) bool { return only(func(g config.Grant) bool { return g.Policy == name }) })
}

func (r *RemovedUser) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

// warnOfUsedCredentials says where the user's stored credentials are still in use.
func (r *RemovedUser) warnOfUsedCredentials() {
	cfg := r.Configuration
	for _, u := range r.Grants {
		if u.Stored == nil {
			continue
		}
		health := configdir.HealthCredential(&cfg.Clusters[slices.Index(ClusterNames(cfg), u.Cluster)])
		if health != nil && health.SameUser(u.Stored) {
			r.warn("health checks and discovery of the cluster %s still use a credential of %s: "+
				"replace it with kuberelay renew --kubeconfig=FILE before you revoke it", u.Cluster, u.Name)
		}
		if credentialOf(cfg, u.Credential) != nil {
			r.warn("%s is kept, because another client uses the credential %s", u.File, u.Credential)
		}
	}
}

// warnOfGroups names the clients that may still serve a Unix user.
func (r *RemovedUser) warnOfGroups() {
	cfg := r.Configuration
	var byGroup []string
	for i := range cfg.Clients {
		if slices.ContainsFunc(cfg.Clients[i].Match, func(m identify.Match) bool { return m.UnixGroup != "" }) {
			byGroup = append(byGroup, cfg.Clients[i].Name)
		}
	}
	if len(byGroup) > 0 {
		r.warn("%s may still have access through the Unix groups of these clients: %s", r.Grants[0].Name, message.List(byGroup))
	}
}
