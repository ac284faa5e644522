package autostart

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/workstation/userfile"
)

// extension marks the contexts, clusters and users that this package has added.
const extension = kubecred.AutostartExtension

// mark is the content of the extension.
type mark struct {
	Original  string  `json:"context"`
	Namespace *string `json:"namespace,omitempty"` // the context's initial namespace; nil if the mark does not record it
}

func (m mark) extensions() map[string]runtime.Object {
	raw, _ := json.Marshal(m) // strings
	return map[string]runtime.Object{extension: &runtime.Unknown{Raw: raw, ContentType: runtime.ContentTypeJSON}}
}

// originalOf returns the context that extensions are marked with; "" if there is none.
func originalOf(extensions map[string]runtime.Object) string { return markOf(extensions).Original }

func markOf(extensions map[string]runtime.Object) (m mark) {
	if u, ok := extensions[extension].(*runtime.Unknown); !ok || json.Unmarshal(u.Raw, &m) != nil {
		return mark{}
	}
	return m
}

// Original returns the context that the proxy uses if the named context points at a proxy. Otherwise it
// returns name.
func Original(k *api.Config, name string) string {
	if c := k.Contexts[name]; c != nil && originalOf(c.Extensions) != "" {
		return originalOf(c.Extensions)
	}
	return name
}

// kubeconfig is the merged content of files.
type kubeconfig struct {
	*api.Config
	files []string // absolute, in the order of precedence
	first string   // the first that exists, to which kubectl also adds contexts
}

func load(files []string) (kubeconfig, error) {
	var k kubeconfig
	for _, file := range files {
		path, err := filepath.Abs(file)
		if err != nil {
			return k, err
		}
		if file == "" {
			continue
		}
		k.files = append(k.files, path)
		info, err := os.Stat(path)
		if err == nil && !info.Mode().IsRegular() {
			return k, fmt.Errorf("the kubeconfig %s is not a regular file: the proxy has to read it at every start", path)
		}
		if err == nil && k.first == "" {
			k.first = path
		}
	}
	var err error
	k.Config, err = kubeconfigfile.RulesForList(k.files).Load()
	if err != nil {
		return k, kubecred.ExplainLoadError(err)
	}
	return k, nil
}

// has reports whether a file is part of the kubeconfig.
func (k kubeconfig) has(file string) bool {
	return slices.ContainsFunc(k.files, func(f string) bool { return f == file || filestate.SameFile(f, file) })
}

// choose returns the original context for a name, by default the current context's.
func (k kubeconfig) choose(name string) (string, error) {
	if name == "" {
		name = k.CurrentContext
	}
	if name == "" {
		return "", errors.New("the kubeconfig has no current context: name one with --context, or another file with --kubeconfig")
	}
	return Original(k.Config, name), nil
}

// check returns an error if a service cannot use p's original context, or if p's names
// are taken.
func (k kubeconfig) check(p Proxy) error {
	original := k.Contexts[p.Original]
	if original == nil {
		return fmt.Errorf("the kubeconfig has no context %q: kubectl config get-contexts lists them", p.Original)
	}
	if p.isShadowedBy(original) {
		return fmt.Errorf("context %q of %s has a proxy, which would now lead to the context of that name in %s: "+
			"choose one file with --kubeconfig, or rename one context", p.Original, p.Kubeconfig, original.LocationOfOrigin)
	}
	cluster := k.Clusters[original.Cluster]
	if cluster == nil {
		return fmt.Errorf("context %q names the cluster %q, which the kubeconfig does not have", p.Original, original.Cluster)
	}
	if behind := originalOf(cluster.Extensions); behind != "" {
		return fmt.Errorf("context %q already points at the proxy for %q: name that one with --context", p.Original, behind)
	}
	user := k.AuthInfos[original.AuthInfo]
	if user != nil && user.Exec != nil && user.Exec.InteractiveMode == api.AlwaysExecInteractiveMode {
		return fmt.Errorf("user %q needs a terminal (interactiveMode: Always), which a service does not have: set IfAvailable if %s saves its login, or start a shell with kuberelay run",
			original.AuthInfo, user.Exec.Command)
	}
	context := k.Contexts[p.Context()]
	cluster = k.Clusters[p.Context()]
	contextTaken := context != nil && originalOf(context.Extensions) != p.Original
	clusterTaken := cluster != nil && originalOf(cluster.Extensions) != p.Original
	if contextTaken || clusterTaken {
		return fmt.Errorf("the kubeconfig already has a context or cluster %q of your own: rename it", p.Context())
	}
	return nil
}

// isShadowedBy reports whether a context of another file hides the original context in an existing proxy's file.
func (p Proxy) isShadowedBy(c *api.Context) bool {
	if p.Unit == "" || filestate.SameFile(p.Kubeconfig, c.LocationOfOrigin) {
		return false
	}
	file, err := kubeconfigfile.Load(p.Kubeconfig)
	return err == nil && file.Contexts[p.Original] != nil
}

// add adds p's context to a kubeconfig file. If the original context is current, p's context becomes current.
func (k kubeconfig) add(file *api.Config, p Proxy, ca []byte) {
	cluster := cmp.Or(file.Clusters[p.Context()], &api.Cluster{Extensions: mark{Original: p.Original}.extensions()})
	cluster.Server = "https://" + p.Address()
	cluster.InsecureSkipTLSVerify = false
	cluster.CertificateAuthority = ""
	cluster.CertificateAuthorityData = ca
	cluster.TLSServerName = ""
	file.Clusters[p.Context()] = cluster
	if file.Contexts[p.Context()] == nil { // else the user may have chosen a namespace since
		m := mark{p.Original, new(k.Contexts[p.Original].Namespace)}
		file.Contexts[p.Context()] = &api.Context{Cluster: p.Context(), Namespace: *m.Namespace, Extensions: m.extensions()}
	}
	k.addPlaceholder(file, p)
	if k.CurrentContext == p.Original {
		file.CurrentContext = p.Context()
	}
}

// remove deletes p's context, and copies its namespace to the original context. If the copy fails, it sets
// p.Warning. After an error, and after a call of undo, the files are as they were.
func (k kubeconfig) remove(p *Proxy) (undo func() error, err error) {
	var restores []func() error
	undo = func() (err error) {
		for _, restore := range slices.Backward(restores) {
			err = errors.Join(err, restore())
		}
		return err
	}
	edit := func(path string, change func(*api.Config)) error {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		restore, err := userfile.EditKubeconfig(path, change)
		if restore != nil {
			restores = append(restores, restore)
		}
		return err
	}
	original := k.Contexts[p.Original]
	if namespace, chosen := k.chosenNamespace(*p); chosen && original != nil && original.Namespace != namespace {
		err = edit(original.LocationOfOrigin, func(file *api.Config) {
			if c := file.Contexts[p.Original]; c != nil {
				c.Namespace = namespace
			}
		})
		if err != nil { // the file may be shared and read-only
			p.Warning = fmt.Sprintf("context %q does not get the namespace %q that you had chosen, because %s cannot be changed",
				p.Original, namespace, original.LocationOfOrigin)
		}
	}
	if err := edit(p.Kubeconfig, func(file *api.Config) { removeFrom(file, *p) }); err != nil {
		return nil, errors.Join(err, undo())
	}
	return undo, nil
}

// chosenNamespace returns the namespace of p's context, if that context is the current one or a
// person has changed its namespace. Tools such as kubens leave the original alone.
func (k kubeconfig) chosenNamespace(p Proxy) (namespace string, chosen bool) {
	for _, name := range slices.Sorted(maps.Keys(k.Contexts)) {
		c := k.Contexts[name]
		switch m := markOf(c.Extensions); {
		case m.Original != p.Original:
			continue
		case name == k.CurrentContext:
			return c.Namespace, true
		case m.Namespace != nil && c.Namespace != *m.Namespace:
			namespace = c.Namespace
			chosen = true
		}
	}
	return namespace, chosen
}

// removeFrom undoes add, also for a context that has been renamed.
func removeFrom(file *api.Config, p Proxy) {
	for name, c := range file.Contexts {
		if originalOf(c.Extensions) != p.Original {
			continue
		}
		delete(file.Contexts, name)
		if file.CurrentContext == name {
			file.CurrentContext = p.Original
		}
	}
	if c := file.Clusters[p.Context()]; c != nil && originalOf(c.Extensions) == p.Original {
		delete(file.Clusters, p.Context())
	}
	maps.DeleteFunc(file.AuthInfos, func(name string, user *api.AuthInfo) bool {
		return p.isPlaceholder(user) || name == p.Context() && originalOf(user.Extensions) == p.Original
	})
}
