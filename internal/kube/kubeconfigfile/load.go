// Package kubeconfigfile reads kubeconfigs, and the files that they name, as client-go does, but within the
// limits of package bounded. client-go reads a file of any size, and has no hook for reading.
package kubeconfigfile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	utilerrors "k8s.io/apimachinery/pkg/util/errors"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/run/parsecache"
)

// Load is [clientcmd.LoadFromFile] with a size limit.
func Load(path string) (*api.Config, error) {
	text, err := bounded.ReadFile(path)
	if err != nil {
		return nil, err
	}
	file, err := parse(text)
	if err != nil {
		return nil, err
	}
	file.Clusters = orEmpty(file.Clusters)
	file.AuthInfos = orEmpty(file.AuthInfos)
	file.Contexts = orEmpty(file.Contexts)
	for _, cluster := range file.Clusters {
		cluster.LocationOfOrigin = path
	}
	for _, user := range file.AuthInfos {
		user.LocationOfOrigin = path
	}
	for _, context := range file.Contexts {
		context.LocationOfOrigin = path
	}
	return file, nil
}

// parsed spares parsing a file of many contexts once for each of them.
var parsed parsecache.Cache[api.Config]

// parse is [clientcmd.Load] with a cache. The caller may modify the result.
func parse(text []byte) (*api.Config, error) {
	key := parsecache.KeyOf(text)
	if file := parsed.Load(key); file != nil {
		return file.DeepCopy(), nil
	}
	file, err := clientcmd.Load(text)
	if err != nil {
		return nil, err
	}
	parsed.Store(key, file)
	return file.DeepCopy(), nil
}

func orEmpty[T any](entries map[string]T) map[string]T {
	if entries == nil {
		return map[string]T{}
	}
	return entries
}

// Rules are client-go's loading rules, with a size limit for each file.
type Rules struct {
	*clientcmd.ClientConfigLoadingRules
}

// DefaultRules selects the files as kubectl does: only explicit, or if that is empty those in KUBECONFIG, or
// ~/.kube/config.
func DefaultRules(explicit string) Rules {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = explicit
	return Rules{rules}
}

// RulesForFile selects one file, which must exist.
func RulesForFile(path string) Rules {
	return Rules{&clientcmd.ClientConfigLoadingRules{ExplicitPath: path}}
}

// RulesForList selects a list of files, as in KUBECONFIG. None of them has to exist.
func RulesForList(paths []string) Rules {
	return Rules{&clientcmd.ClientConfigLoadingRules{Precedence: paths}}
}

// Load implements [clientcmd.ClientConfigLoader]. Its results and errors are those of client-go, except that an
// error wraps its cause, and that the deprecated preferences are left out.
func (r Rules) Load() (*api.Config, error) {
	merged, missing, err := r.load()
	if r.WarnIfAllMissing && missing != nil {
		r.Warner.Warn(clientcmd.MissingConfigError{Missing: missing})
	}
	return merged, err
}

// LoadResolved is [Load], but resolves the paths in the file against its directory. It calls no other package's func,
// so the caller may hold a lock.
func LoadResolved(path string) (*api.Config, error) {
	k, _, err := RulesForFile(path).load()
	return k, err
}

// load implements [Rules.Load]. If no file could be loaded, it also returns the missing ones.
func (r Rules) load() (_ *api.Config, missing []string, _ error) {
	if err := r.Migrate(); err != nil {
		return nil, nil, err
	}
	if r.IsExplicitFile() {
		if _, err := os.Stat(r.ExplicitPath); errors.Is(err, fs.ErrNotExist) {
			return nil, nil, err
		}
	}
	files, missing, errs := r.loadEach()
	if len(files) > 0 {
		missing = nil
	}
	merged := api.NewConfig()
	for _, file := range slices.Backward(files) { // the first file wins
		merge(merged, file)
	}
	errs = append(errs, clientcmd.ResolveLocalPaths(merged))
	return merged, missing, utilerrors.NewAggregate(errs)
}

// loadEach returns the files that could be loaded, the paths of the missing ones, and an error for each other one.
func (r Rules) loadEach() (files []*api.Config, missing []string, errs []error) {
	for _, path := range r.GetLoadingPrecedence() {
		if path == "" {
			continue
		}
		file, err := Load(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			missing = append(missing, path)
		case err != nil:
			errs = append(errs, fmt.Errorf(`error loading config file "%s": %w`, path, err))
		default:
			files = append(files, file)
		}
	}
	return files, missing, errs
}

// merge copies what a file sets. An entry replaces the whole entry of the same name.
func merge(into, file *api.Config) {
	into.CurrentContext = cmp.Or(file.CurrentContext, into.CurrentContext)
	maps.Copy(into.Clusters, file.Clusters)
	maps.Copy(into.AuthInfos, file.AuthInfos)
	maps.Copy(into.Contexts, file.Contexts)
	maps.Copy(into.Extensions, file.Extensions)
}
