package kubecred

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Describe names a kubeconfig in a message: "the kubeconfig", followed by its path if one was given.
func Describe(kubeconfig clientcmd.ClientConfig) string {
	if access := kubeconfig.ConfigAccess(); access != nil && access.IsExplicitFile() {
		return "the kubeconfig " + access.GetExplicitFile()
	}
	return "the kubeconfig"
}

// ReadContext reads an operator's kubeconfig, and returns it with the name of the chosen context, which
// exists. An empty name chooses the current context.
func ReadContext(kubeconfig clientcmd.ClientConfig, name string) (*api.Config, string, error) {
	k, err := kubeconfig.RawConfig()
	if err != nil {
		return nil, "", ExplainLoadError(err)
	}
	if len(k.Contexts) == 0 {
		return nil, "", fmt.Errorf("%s is missing or has no contexts: name another file with --kubeconfig", Describe(kubeconfig))
	}
	name, err = chooseContext(&k, name, Describe(kubeconfig))
	return &k, name, err
}

// loadError matches clientcmd's error about one file, which does not wrap its cause. The groups are the
// path and, if the file could not be read at all, the failed operation.
var loadError = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`error loading config file "(.*?)": (open |read )?`)
})

// ExplainLoadError adds advice to an error of clientcmd. It replaces the text of a parse error, which may
// print a Go type or quote a secret.
func ExplainLoadError(err error) error {
	for _, match := range loadError().FindAllStringSubmatch(err.Error(), -1) {
		path := match[1]
		operation := match[2]
		if operation == "" {
			return fmt.Errorf("%s is not a valid kubeconfig, because %s: correct it, or name another file with --kubeconfig",
				path, parseProblem(err))
		}
	}
	return fmt.Errorf("cannot read the kubeconfig: %w: name a readable file with --kubeconfig", err)
}

// chooseContext returns name, or the current context if name is empty. It fails if k lacks that context.
// subject names the kubeconfig in the error.
func chooseContext(k *api.Config, name, subject string) (string, error) {
	name = cmp.Or(name, k.CurrentContext)
	names := message.OneLine(message.List(slices.Sorted(maps.Keys(k.Contexts))))
	switch {
	case len(k.Contexts) == 0:
		return "", fmt.Errorf("%s is missing or has no contexts: name one with which kubectl works", subject)
	case name == "":
		return "", fmt.Errorf("%s has no current context: choose one with --context (the contexts are: %.300s)", subject, names)
	case k.Contexts[name] == nil:
		return "", fmt.Errorf("%s has no context %.100q: choose one with --context (the contexts are: %.300s)", subject, name, names)
	}
	return name, nil
}
