//go:build slow

package admission_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedPassesOnlyTheDeletionThatIsADryRun: bob may get, and delete in dry runs.
func TestSharedPassesOnlyTheDeletionThatIsADryRun(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Policies[1].Rules, cfg.Policies[1].DryRuns, cfg.Policies[1].Flag = mayOnly("get"), mayOnly("delete"), "--plan"
	})
	r.Handle("DELETE "+applied+"c", fakeapi.Text(200, "arrived"))
	for body, want := range map[string]string{"": "arrived", `{"dryRun":["All"]}`: "arrived", "{}": `"message":"--plan refuses delete on configmaps`} {
		got := r.Do("DELETE", applied+"c?dryRun=All", body, "Authorization", "Bearer "+testdaemon.BobToken, "Content-Type", "application/json")
		if !strings.Contains(got.Body, want) {
			t.Errorf("with the body %q: %d %s, want %s", body, got.Code, got.Body, want)
		}
	}
}
