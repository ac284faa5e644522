package setupcmd

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

// checkOwnCredentials refuses the flags that are about impersonation.
func (f *initFlags) checkOwnCredentials(fs *pflag.FlagSet) error {
	for _, name := range []string{"users", "policy", "cluster-role", "service-account", "issuer", "client-id", "groups"} {
		if f.OwnCredentials && fs.Changed(name) {
			return fmt.Errorf("--own-credentials cannot be combined with --%s: "+
				"add each user afterwards, with kuberelay users add NAME --credential-from=KUBECONFIG", name)
		}
	}
	return nil
}

// aboutHealthCredential says what depends on the credential that init --own-credentials has kept.
func aboutHealthCredential(r setup.Result) string {
	return fmt.Sprintf(`Nothing was created in the cluster.
Health checks and discovery use %s.
No client's request is sent with it. To replace it before it expires:
  kuberelay renew --kubeconfig=FILE%s
`, r.HealthCredential, configfile.Flag(r.Config))
}
