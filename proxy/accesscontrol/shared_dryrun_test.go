package accesscontrol_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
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

// An aggregated API server may ignore dryRun, and would create the object for a client without create.
func TestSharedSendsNoDryRunToANewAggregatedAPI(t *testing.T) {
	t.Parallel()
	const apiServices = "GET /apis/apiregistration.k8s.io/v1/apiservices"
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		r.Other.Handle(apiServices, fakeapi.Text(200, `{"kind":"APIServiceList"}`))
		cfg.Policies[0].Rules[0].Verbs = []string{"update"}
	})
	asAlice := []string{"Authorization", "Bearer " + testdaemon.AliceToken}
	r.Await("the first list of APIServices", func() bool {
		return r.Do("GET", "/clusters/other"+hosts.GroupsPath, "", asAlice...).Code == 200
	})
	r.Other.Handle(apiServices, fakeapi.Text(200, `{"kind":"APIServiceList","items":[{"spec":{"group":"example.org","version":"v1","service":{}}}]}`))
	got := r.Do("PUT", "/clusters/other/apis/example.org/v1/widgets/w", "{}", asAlice...)
	if got.Code != 403 || !strings.Contains(got.Body, "set metadata.uid") {
		t.Errorf("got %d %s", got.Code, got.Body)
	}
	for _, q := range r.Other.Requests() {
		if q.Method == "PUT" {
			t.Errorf("%s has arrived", q.Target)
		}
	}
}
