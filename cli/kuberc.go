package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
)

// preference is the part of a kuberc file (KEP-3104) that says which exec plugins may run.
// kubectl's own reader needs k8s.io/cli-runtime.
type preference struct {
	APIVersion string         `json:"apiVersion"`
	Kind       string         `json:"kind"`
	Policy     api.PolicyType `json:"credentialPluginPolicy"`
	Allowlist  []struct {
		Command string `json:"command"`
		Name    string `json:"name"` // the older name of Command
	} `json:"credentialPluginAllowlist"`
}

// pluginPolicy returns the policy of the file that --kuberc or KUBERC names, or else of
// ~/.kube/kuberc. As for kubectl, only a file that is named must be there and valid.
func pluginPolicy(path string) (api.PluginPolicy, error) {
	variable := os.Getenv("KUBERC")
	if path == "" && variable == "off" || os.Getenv("KUBECTL_KUBERC") == "false" {
		return api.PluginPolicy{}, nil
	}
	named := cmp.Or(path, variable)
	p, err := readPreference(cmp.Or(named, filepath.Join(clientcmd.RecommendedConfigDir, "kuberc")))
	if err != nil && named != "" {
		return api.PluginPolicy{}, fmt.Errorf("cannot tell which exec plugins the kuberc file allows: %w", err)
	}
	policy := api.PluginPolicy{PolicyType: p.Policy}
	for _, entry := range p.Allowlist {
		policy.Allowlist = append(policy.Allowlist, api.AllowlistEntry{Command: cmp.Or(entry.Command, entry.Name)})
	}
	return policy, nil
}

// readPreference returns the first document of a kuberc file that is a Preference.
func readPreference(path string) (preference, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return preference{}, err
	}
	var invalid error
	for documents := yaml.NewYAMLToJSONDecoder(bytes.NewReader(text)); ; {
		var p preference
		switch err := documents.Decode(&p); {
		case errors.Is(err, io.EOF):
			return preference{}, invalid
		case err != nil:
			return preference{}, fmt.Errorf("%s: %w", path, err)
		case p.Kind == "Preference" && strings.HasPrefix(p.APIVersion, "kubectl.config.k8s.io/"):
			return p, nil
		case p.Kind != "":
			invalid = fmt.Errorf("%s has no Preference of kubectl.config.k8s.io", path)
		}
	}
}
