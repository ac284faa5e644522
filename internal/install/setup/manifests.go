package setup

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
)

// manifests returns the service account's roles, and the binding of the clients' users and groups.
func (r *Result) manifests(ctx context.Context, c *cluster, cfg *config.Configuration) ([]byte, error) {
	constrained, err := c.constrained(ctx)
	if err != nil {
		return nil, err
	}
	var documents [][]byte
	safe, omitted := rbac.WithoutUnsafeGrants(cfg, c.Name, nil)
	direct := rbac.DirectPermissions(safe, c.Name)
	maps.DeleteFunc(direct, func(credential, _ string) bool { return !r.usesToken(cfg, credential) })
	r.Warnings = slices.Concat(r.Warnings, omitted, slices.Sorted(maps.Values(direct)))
	for _, role := range rbac.Roles(safe, c.Name, constrained) {
		if role.Credential != "" && !r.usesToken(cfg, role.Credential) {
			r.Warnings = append(r.Warnings, fmt.Sprintf("the role of the credential %s is not printed: "+
				"once that credential works, apply the roles of kuberelay rbac --cluster=%s", role.Credential, c.Name))
			continue
		}
		document, err := role.Manifest(rbac.Subject{Kind: "ServiceAccount", Namespace: c.Namespace, Name: c.ServiceAccount})
		if err != nil {
			return nil, err
		}
		documents = append(documents, document)
		r.Warnings = append(r.Warnings, role.Warnings()...)
	}
	if c.ClusterRole != "" {
		if err := c.checkRoleExists(ctx); err != nil {
			return nil, err
		}
		r.BoundUsers, r.BoundGroups = impersonated(cfg, c.Name)
		binding, err := rbac.Binding(rbac.Name(cfg, "kuberelay-users:"+c.Name+":"+c.ClusterRole), c.ClusterRole,
			r.BoundUsers, r.BoundGroups...)
		if err != nil {
			return nil, err
		}
		documents = append(documents,
			append([]byte("# The users' permissions. They also apply when these users connect without kuberelay.\n"), binding...))
	}
	return bytes.Join(documents, []byte("---\n")), nil
}

// usesToken reports whether a credential authenticates with the service account's token.
func (r *Result) usesToken(cfg *config.Configuration, credential string) bool {
	c := credentialOf(cfg, credential)
	files := []string{c.TokenFile}
	if c.Kubeconfig != nil {
		_, files = configdir.KubeconfigFiles(c.Kubeconfig.Path)
	}
	return slices.Contains(files, r.Token) || containsFile(files, r.Token) // the token may not exist yet
}

// impersonated returns the users that grants impersonate on a cluster. For a client that stands for many
// people, it returns the groups instead. Names with the prefix system: are left out, because they also
// match other users.
func impersonated(cfg *config.Configuration, cluster string) (users, groups []string) {
	add := func(all *[]string, name string) {
		if name != "" && !strings.HasPrefix(name, "system:") && !strings.Contains(name, "*") && !slices.Contains(*all, name) {
			*all = append(*all, name)
		}
	}
	for i := range cfg.Clients {
		for _, g := range cfg.Clients[i].Grants {
			if g.Cluster != cluster {
				continue
			}
			as := g.Impersonate
			if !strings.Contains(as.User, header.PersonMark) {
				add(&users, as.User)
				continue
			}
			for _, group := range as.Groups {
				add(&groups, group)
			}
			for j := 0; as.GroupsFrom != nil && j < len(as.GroupsFrom.Allow); j++ {
				add(&groups, as.GroupsFrom.Prefix+as.GroupsFrom.Allow[j])
			}
		}
	}
	return users, groups
}
