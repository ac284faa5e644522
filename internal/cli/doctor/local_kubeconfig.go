package doctor

import (
	"context"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
)

// localKubeconfig reports the entries of the local users' kubeconfig that can no longer work.
func (d *doctor) localKubeconfig(ctx context.Context, cfg *config.Configuration) []Finding {
	const check = "kubeconfig"
	f := &findings{of: "users"}
	for _, entry := range setup.CheckLocalKubeconfig(ctx, d.options.File, cfg) {
		if entry.Obsolete {
			f.warn(check, "to delete it, run kuberelay renew", "%s", entry.Problem)
		} else {
			f.fail(check, "run kuberelay renew, which repairs it or says what to do", "%s", entry.Problem)
		}
	}
	return f.list
}
