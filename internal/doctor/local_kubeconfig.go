package doctor

import (
	"context"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

// localKubeconfig reports what keeps local users from working with their kubeconfig.
func (d *doctor) localKubeconfig(ctx context.Context, cfg *config.Configuration) []Finding {
	const check = "kubeconfig"
	f := &findings{of: "users"}
	for _, p := range setup.CheckLocalKubeconfig(ctx, d.options.File, cfg) {
		if p.Broken {
			f.fail(check, p.Remedy, "%s", p.Text)
		} else {
			f.warn(check, p.Remedy, "%s", p.Text)
		}
	}
	return f.list
}
