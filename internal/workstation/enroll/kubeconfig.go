package enroll

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/workstation/userfile"
)

// extension marks the entries of a kubeconfig that this package has added. It changes no others.
const extension = "kuberelay/login"

// mark is the content of the extension.
type mark struct {
	URL         string `json:"url"`
	Cluster     string `json:"cluster,omitempty"`
	OwnIssuerCA bool   `json:"ownIssuerCA,omitempty"` // only in a user entry
}

func markOf(extensions map[string]runtime.Object) (m mark) {
	if u, ok := extensions[extension].(*runtime.Unknown); ok {
		_ = json.Unmarshal(u.Raw, &m) // an invalid mark counts as no mark
	}
	return m
}

func (m mark) extensions() map[string]runtime.Object {
	raw, _ := json.Marshal(m) // strings always marshal
	return map[string]runtime.Object{extension: &runtime.Unknown{Raw: raw, ContentType: runtime.ContentTypeJSON}}
}

// Kubeconfig is a person's kubeconfig, as far as it concerns one host.
type Kubeconfig struct {
	// File is the file that has the host's entries, or will get them.
	File string
	// Exec is the login that the person has confirmed for the host before; nil if there is none. Authority is
	// the CA that was saved with it.
	Exec      *api.ExecConfig
	Authority []byte
	// OwnIssuerCA says that the person, and not the host, has named the issuer's CA in Exec. Save records it.
	OwnIssuerCA bool

	host   *Host
	merged *api.Config // of all files
}

// Open reads the files that kubectl would merge. None of them has to exist.
func Open(files []string, h *Host) (*Kubeconfig, error) {
	files = slices.DeleteFunc(slices.Clone(files), func(file string) bool { return file == "" })
	merged, err := kubeconfigfile.RulesForList(files).Load()
	if err != nil || len(files) == 0 {
		return nil, kubecred.ExplainLoadError(cmp.Or(err, os.ErrNotExist))
	}
	k := &Kubeconfig{host: h, merged: merged, File: files[0]}
	if i := slices.IndexFunc(files, func(file string) bool { _, err := os.Stat(file); return err == nil }); i >= 0 {
		k.File = files[i] // as kubectl chooses
	}
	anyUser := ownName(merged.AuthInfos, func(u *api.AuthInfo) bool { return k.owns(u.Extensions) })
	if name := cmp.Or(k.everydayUser(merged), anyUser); name != "" {
		user := merged.AuthInfos[name]
		k.File = user.LocationOfOrigin
		k.Exec = user.Exec
		k.OwnIssuerCA = markOf(user.Extensions).OwnIssuerCA
	}
	for _, cluster := range merged.Clusters {
		if k.owns(cluster.Extensions) {
			k.Authority = cluster.CertificateAuthorityData
		}
	}
	return k, nil
}

func (k *Kubeconfig) owns(extensions map[string]runtime.Object) bool {
	return markOf(extensions).URL == k.host.URL.String()
}

// Saved is the result of [Kubeconfig.Save].
type Saved struct {
	// Contexts names the saved contexts. Removed names the contexts of clusters that the person may no longer use.
	Contexts, Removed []string
	// Current is the kubeconfig's current context.
	Current string
}

// Save gives the kubeconfig a context for each target, whose user runs exec. Existing contexts keep
// their names, namespaces, users and clusters, and the current context stays. After an error the file is as it was.
func (k *Kubeconfig) Save(targets []Target, exec *api.ExecConfig) (s Saved, err error) {
	if err := os.MkdirAll(filepath.Dir(k.File), 0o700); err != nil {
		return s, fmt.Errorf("cannot create the kubeconfig: %w; name another file with --kubeconfig", err)
	}
	_, err = userfile.EditKubeconfig(k.File, func(file *api.Config) {
		user := k.addUser(file, exec)
		s.Removed = k.removeOthers(file, targets)
		for _, t := range targets {
			if t.Server != "" {
				s.Contexts = append(s.Contexts, k.add(file, t, user))
			}
		}
		for _, c := range file.Clusters {
			if k.owns(c.Extensions) { // also if it is unreachable now, or it would keep trusting a replaced CA
				c.CertificateAuthorityData = k.host.Authority
			}
		}
		s.Current = cmp.Or(k.merged.CurrentContext, file.CurrentContext)
		if s.Current == "" && len(s.Contexts) > 0 {
			s.Current = s.Contexts[0]
			file.CurrentContext = s.Contexts[0]
		}
	})
	return s, err
}

func (k *Kubeconfig) defaultUser() string { return "kuberelay@" + k.host.URL.Host }

// everydayUser returns the name of the host's user that new contexts get, or "" if there is none. A copy of an
// entry has the same mark, and the person may have made one to impersonate an administrator.
func (k *Kubeconfig) everydayUser(in *api.Config) string {
	isPlain := func(u *api.AuthInfo) bool { return k.owns(u.Extensions) && u.Impersonate == "" }
	if name := ownName(in.AuthInfos, isPlain, k.defaultUser()); name != "" {
		return name
	}
	if u := in.AuthInfos[k.defaultUser()]; u != nil && k.owns(u.Extensions) {
		return k.defaultUser()
	}
	return ""
}

// addUser adds or updates the host's user, and returns its name. An existing user keeps all but the plugin's
// command line. Its copies get the new command line too, unless the person has changed theirs.
func (k *Kubeconfig) addUser(file *api.Config, exec *api.ExecConfig) string {
	name := cmp.Or(k.everydayUser(file), unusedName(file.AuthInfos, k.merged.AuthInfos, k.defaultUser()))
	file.AuthInfos[name] = cmp.Or(file.AuthInfos[name], api.NewAuthInfo())
	for other, user := range file.AuthInfos {
		if other != name && !k.runsConfirmedLogin(user) {
			continue
		}
		user.Exec = cmp.Or(user.Exec, exec.DeepCopy())
		user.Exec.Command = exec.Command
		user.Exec.Args = exec.Args
		maps.Copy(user.Extensions, mark{URL: k.host.URL.String(), OwnIssuerCA: k.OwnIssuerCA}.extensions())
	}
	return name
}

func (k *Kubeconfig) runsConfirmedLogin(u *api.AuthInfo) bool {
	return k.owns(u.Extensions) && u.Exec != nil && k.Exec != nil && slices.Equal(u.Exec.Args, k.Exec.Args)
}

// add adds or updates the cluster and the context of a target, and returns the context's name.
func (k *Kubeconfig) add(file *api.Config, t Target, user string) string {
	own := mark{URL: k.host.URL.String(), Cluster: t.Cluster}
	qualified := t.Cluster + "@" + k.host.URL.Host
	cluster := k.addCluster(file, t, own, qualified)
	name := cmp.Or(
		ownName(file.Contexts, func(c *api.Context) bool { return markOf(c.Extensions) == own }, t.Cluster, qualified),
		unusedName(file.Contexts, k.merged.Contexts, t.Cluster, qualified),
	)
	context := cmp.Or(file.Contexts[name], &api.Context{Extensions: own.extensions()})
	if !exists(file.Clusters, k.merged.Clusters, context.Cluster) {
		context.Cluster = cluster
	}
	if !exists(file.AuthInfos, k.merged.AuthInfos, context.AuthInfo) {
		context.AuthInfo = user
	}
	file.Contexts[name] = context
	return name
}

// addCluster adds or updates the cluster of a target, and returns its name. An existing cluster keeps what the
// person has added, such as a proxy-url. Its copies get the new address too, unless the person has changed theirs.
func (k *Kubeconfig) addCluster(file *api.Config, t Target, own mark, wanted string) string {
	isOwn := func(c *api.Cluster) bool { return markOf(c.Extensions) == own }
	name := cmp.Or(ownName(file.Clusters, isOwn, wanted), unusedName(file.Clusters, k.merged.Clusters, wanted))
	file.Clusters[name] = cmp.Or(file.Clusters[name], &api.Cluster{Extensions: own.extensions()})
	previous := file.Clusters[name].Server
	for _, entry := range file.Clusters {
		if isOwn(entry) && entry.Server == previous {
			entry.Server = t.Server
			hosts.ToKubeconfig(entry, t.Hosts)
		}
	}
	return name
}

// removeOthers removes the host's entries for clusters that are not in targets, because their ports may be
// reused. It returns the names of the removed contexts. It leaves current-context unchanged, so that the
// person's next command cannot go to the wrong cluster.
func (k *Kubeconfig) removeOthers(file *api.Config, targets []Target) (removed []string) {
	lost := func(extensions map[string]runtime.Object) bool {
		return k.owns(extensions) && !slices.ContainsFunc(targets, func(t Target) bool {
			return t.Cluster == markOf(extensions).Cluster
		})
	}
	maps.DeleteFunc(file.Clusters, func(_ string, c *api.Cluster) bool { return lost(c.Extensions) })
	for _, name := range slices.Sorted(maps.Keys(file.Contexts)) {
		if lost(file.Contexts[name].Extensions) {
			delete(file.Contexts, name)
			removed = append(removed, name)
		}
	}
	return removed
}

// ownName returns the name of an entry for which own is true, or "" if there is none. It prefers the names that
// this package gives, because the other entries may be copies.
func ownName[T any](entries map[string]*T, own func(*T) bool, given ...string) string {
	for _, name := range slices.Concat(given, slices.Sorted(maps.Keys(entries))) {
		if entry := entries[name]; entry != nil && own(entry) {
			return name
		}
	}
	return ""
}

// unusedName returns the first wanted name that is unused, or else the last wanted name with a numeric suffix.
func unusedName[T any](file, merged map[string]*T, wanted ...string) string {
	for n := 0; ; n++ {
		name := wanted[min(n, len(wanted)-1)]
		if n >= len(wanted) {
			name = fmt.Sprintf("%s-%d", name, n-len(wanted)+2)
		}
		if !exists(file, merged, name) {
			return name
		}
	}
}

func exists[T any](file, merged map[string]*T, name string) bool {
	return file[name] != nil || merged[name] != nil
}
