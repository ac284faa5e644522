package clients

import (
	"fmt"
	"testing"
)

const overrideFormat = `provider_installation {
  dev_overrides { "hashicorp/%s" = %q }
}`

// An API server is killed halfway through an apply, while the provider polls a pod.
func TestClientOpenTofu(t *testing.T) {
	install(t, "tofu")
	install(t, "terraform-provider-kubernetes")
	bothWays(t, func(t *testing.T, r *relay) {
		r.write(".tofurc", fmt.Sprintf(overrideFormat, "kubernetes", bin))
		r.write("provider.tf", r.recipe(`provider "kubernetes"`))
		r.write("shop.tf", read(t, "testdata/shop.tf"))
		r.export("TF_VAR_namespace", r.namespace)

		apply := r.start("tofu apply -no-color -auto-approve")
		apply.await(`database: Still creating`)
		r.kill()
		r.schedule("database")
		apply.finish(`121 added`)
		check(t, r.counts("configmaps", 120)())

		r.run("tofu destroy -no-color -auto-approve", `121 destroyed`)
		check(t, r.has("configmaps")())
	})
}

// An API server is killed while the provider waits for the chart's pod.
func TestClientOpenTofuWithHelm(t *testing.T) {
	install(t, "tofu")
	install(t, "terraform-provider-helm")
	bothWays(t, func(t *testing.T, r *relay) {
		r.write(".tofurc", fmt.Sprintf(overrideFormat, "helm", bin))
		r.write("provider.tf", r.recipe(`provider "helm"`))
		r.write("release.tf", read(t, "testdata/release.tf"))
		r.copy("chart")
		r.export("TF_VAR_namespace", r.namespace)

		apply := r.start("tofu apply -no-color -auto-approve")
		apply.until(r.has("pods", "blue"))
		apply.await(`shop: Still creating`)
		r.kill()
		r.schedule("blue")
		apply.finish(`1 added`)

		r.run("tofu destroy -no-color -auto-approve", `1 destroyed`)
		check(t, r.has("secrets")())
	})
}
