package config_test

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/kuberelay/kuberelay/config"
)

// Parse validates a configuration, and fills in the defaults of omitted fields.
func Example() {
	kubeconfig := filepath.Join(os.TempDir(), "prod.kubeconfig") // must be absolute; Parse does not read it
	cfg, err := config.Parse(fmt.Appendf(nil, `
apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- name: prod
  kubeconfig: {path: %q}
listeners:
- {name: local, address: "127.0.0.1:8001", mode: single, cluster: prod}
`, kubeconfig), "kuberelay.yaml")
	if err != nil {
		fmt.Println(err)
		return
	}
	cluster := cfg.Clusters[0]
	fmt.Println(cluster.Name, cluster.Balancer.Policy, cfg.Listeners[0].Address)

	// Output:
	// prod sticky 127.0.0.1:8001
}
