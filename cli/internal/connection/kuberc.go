package connection

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

const kubercV1 = "kubectl.config.k8s.io/v1"

// kubercVersions are the versions that kubectl reads.
var kubercVersions = []string{kubercV1, "kubectl.config.k8s.io/v1beta1", "kubectl.config.k8s.io/v1alpha1"}

// preference is the part of a kuberc file (KEP-3104) that says which exec plugins may run.
// kubectl's own reader needs k8s.io/cli-runtime.
type preference struct {
	APIVersion string         `json:"apiVersion"`
	Kind       string         `json:"kind"`
	Policy     api.PolicyType `json:"credentialPluginPolicy"`
	Allowlist  []struct {
		Command string `json:"command"`
		Name    string `json:"name"` // the name of Command before v1
	} `json:"credentialPluginAllowlist"`

	// These fields are decoded only to check their type: kubectl skips a document in which they are malformed.
	Aliases  []struct{} `json:"aliases"`
	Defaults []struct{} `json:"defaults"`
}

// pluginPolicy returns the exec plugin policy from the file that --kuberc or KUBERC names, or else
// from ~/.kube/kuberc. As in kubectl, a missing or invalid file is an error only if it was named
// explicitly. A file that is too large always is, because kubectl would apply its policy.
func pluginPolicy(path string) (api.PluginPolicy, error) {
	variable := os.Getenv("KUBERC")
	if path == "" && variable == "off" {
		return api.PluginPolicy{}, nil
	}
	named := cmp.Or(path, variable)
	file := cmp.Or(named, filepath.Join(clientcmd.RecommendedConfigDir, "kuberc"))
	p, err := readPreference(file)
	if err != nil && (named != "" || errors.Is(err, bounded.ErrTooLarge)) {
		return api.PluginPolicy{}, fmt.Errorf("cannot tell which exec plugins the kuberc file allows: %w", err)
	}
	policy := api.PluginPolicy{PolicyType: p.Policy}
	for i, entry := range p.Allowlist {
		if p.APIVersion == kubercV1 && entry.Command == "" {
			return api.PluginPolicy{}, fmt.Errorf(
				"%s: credentialPluginAllowlist[%d] has no command: in a kuberc of version v1, write command instead of name", file, i)
		}
		policy.Allowlist = append(policy.Allowlist, api.AllowlistEntry{Command: cmp.Or(entry.Command, entry.Name)})
	}
	return policy, nil
}

// readPreference returns the first document of a kuberc file that is a Preference of a known
// version. Like kubectl, it skips the other documents, even broken ones.
func readPreference(path string) (preference, error) {
	text, err := bounded.ReadFile(path)
	if err != nil {
		return preference{}, err
	}
	var invalid error
	for documents := yaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(text))); ; {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return preference{}, invalid
		}
		if err != nil {
			return preference{}, fmt.Errorf("%s: %w", path, err)
		}
		var p preference
		err = yaml.Unmarshal(document, &p)
		switch {
		case err != nil:
			invalid = fmt.Errorf("%s: %w", path, err)
		case p.Kind == "Preference" && slices.Contains(kubercVersions, p.APIVersion):
			return p, nil
		case p.Kind != "":
			invalid = fmt.Errorf("%s has no Preference of kubectl.config.k8s.io", path)
		}
	}
}

// kubeconfigReader is an alias that keeps the embedded field of [withKuberc] from clashing with its
// method ClientConfig.
type kubeconfigReader = clientcmd.ClientConfig

// withKuberc is a user's kubeconfig, whose exec plugin runs only if the user's kuberc allows it.
type withKuberc struct {
	kubeconfigReader
	kuberc string // the value of --kuberc
}

func (k withKuberc) ClientConfig() (*rest.Config, error) {
	loaded, err := k.kubeconfigReader.ClientConfig()
	if err == nil && loaded.ExecProvider != nil {
		loaded.ExecProvider.PluginPolicy, err = pluginPolicy(k.kuberc)
	}
	return loaded, err
}

// AdminKubeconfig returns a context of an administrator's kubeconfig. An empty path or context means
// kubectl's default.
func AdminKubeconfig(path, context string) clientcmd.ClientConfig {
	overrides := &clientcmd.ConfigOverrides{CurrentContext: context}
	rules := kubeconfigfile.LimitToken(kubeconfigfile.DefaultRules(path), overrides)
	return withKuberc{kubeconfigReader: clientcmd.NewInteractiveDeferredLoadingClientConfig(rules, overrides, os.Stdin)}
}
