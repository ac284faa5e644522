package accesscontrol_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAListenerWithoutAClusterServesOnlyNamedOnes(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Listeners[0].Cluster = "" })
	for path, want := range map[string]int{
		"/clusters/test" + testdaemon.Pods:     200,
		"/clusters/other" + testdaemon.Pods:    200,
		"/kuberelay/v1/hosts":                  200,
		testdaemon.Pods:                        403,
		"/version":                             403,
		"/clusters":                            403,
		"/clusters/":                           403,
		"/kuberelay/v1/grants":                 403,
		"/clusters/other/../test/api/v1/nodes": 400,
	} {
		got := r.Ask(t, "GET "+path+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": "+path+testdaemon.Bearer(testdaemon.AliceToken))
		if got.Code != want || want == 403 && !strings.Contains(got.Body, "--append-server-path") {
			t.Errorf("%s: answer %d %s, want %d", path, got.Code, got.Body, want)
		}
		if arrived := len(r.Arrived(path)) > 0; arrived != (path == "/clusters/test"+testdaemon.Pods) && !strings.HasPrefix(path, "/clusters/other/api") {
			t.Errorf("%s: reached the cluster test: %t", path, arrived)
		}
	}
	if got := r.Ask(t, "GET /api HTTP/1.1\nHost: localhost"); got.Code != 401 {
		t.Errorf("without a token: answer %d, want 401", got.Code)
	}
}
