package daemon_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestRequestsAreRefusedWhileTheClusterIgnoresImpersonation(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	get := "GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost"
	const check = "POST " + fakeapi.ImpersonationCheck
	testdaemon.Eventually(t, "the trial at the start", func() bool { return len(r.Servers[0].Requests(check)) >= 2 })

	r.Servers[0].Handle(check, fakeapi.Text(201, `{"status":{"userInfo":{"username":"machine"}}}`))
	r.File("broker", testdaemon.OtherToken)
	testdaemon.Eventually(t, "a refusal after the credential has changed", func() bool {
		got := r.Ask(t, get+testdaemon.Bearer(testdaemon.AliceToken))
		return got.Code == 503 && strings.Contains(got.Body, "ignores impersonation")
	})
	if got := r.Ask(t, get+testdaemon.Bearer(testdaemon.CarolToken)); got.Code != 200 {
		t.Errorf("without impersonation: %d %s", got.Code, got.Body)
	}

	r.Servers[0].Handle(check)
	r.Reload(func(*config.Configuration) {})
	testdaemon.Eventually(t, "the end of the refusal", func() bool { return r.Ask(t, get+testdaemon.Bearer(testdaemon.AliceToken)).Code == 200 })
}
