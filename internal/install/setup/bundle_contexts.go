package setup

import (
	"fmt"
	"slices"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/kube/keptcontext"
)

// withKeptContext returns a shared file's content for another host. In a kubeconfig, the context that this host
// uses becomes the current one, because a host without a kept context takes that. If the context is in doubt, the
// copy has no current context, so that only a host that knows its own can use it.
func withKeptContext(cfg *config.Configuration, path string, content []byte) ([]byte, error) {
	difference, doubt := cfg.KeptContexts.Compare(path)
	if difference == nil && doubt == nil {
		return content, nil
	}
	k, err := clientcmd.Load(content)
	if err != nil { // not wrapped, because it may quote the file
		return nil, fmt.Errorf("%s has just changed: run this command again", path)
	}
	k.CurrentContext = ""
	if difference != nil {
		k.CurrentContext = difference.Context
	}
	return clientcmd.Write(*k)
}

// contextWarnings names the kubeconfigs whose context is in doubt.
func contextWarnings(b *hostbundle.Bundle, cfg *config.Configuration) (warnings []string) {
	for _, path := range slices.DeleteFunc(cfg.KeptContexts.Kubeconfigs(), b.LeavesOut) {
		if _, doubt := cfg.KeptContexts.Compare(path); doubt != nil {
			warnings = append(warnings, doubt.Error())
		}
	}
	return warnings
}

// checkContexts returns an error if a host that joins with the bundle may use another context than this host.
func checkContexts(b *hostbundle.Bundle, cfg *config.Configuration) error {
	for _, path := range slices.DeleteFunc(cfg.KeptContexts.Kubeconfigs(), b.LeavesOut) {
		difference, doubt := cfg.KeptContexts.Compare(path)
		if doubt != nil {
			return doubt
		}
		if _, inside := b.NameOf(path); difference != nil && !inside {
			return fmt.Errorf("%v, which a new host would use in its copy of that file: %s", difference, keptcontext.Remedy)
		}
	}
	return nil
}
