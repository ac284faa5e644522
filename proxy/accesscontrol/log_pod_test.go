package accesscontrol_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestThePodOfALogIsReadOnlyIfThePolicyAllowsIt(t *testing.T) {
	t.Parallel()
	const pod = testdaemon.Pods + "/p"
	for wantReads, resources := range [][]string{{"pods/log"}, {"pods/log", "pods"}} {
		r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
			rule := policy.Rule{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: resources}
			cfg.Policies = append(cfg.Policies, policy.Config{Name: "logs", Rules: []policy.Rule{rule}})
			testdaemon.ClientOf(cfg, "alice").Grants[0].Policy = "logs"
		})
		r.Handle("GET "+pod, fakeapi.Text(200, "{}"))
		r.Handle("GET "+pod+"/log", fakeapi.Text(200, "2026-01-01T00:00:00.000000000Z a\n"))
		r.Servers[0].HandleLogHead(pod + "/log")
		got := r.Do(http.MethodGet, pod+"/log?follow=true", "", "Authorization", "Bearer "+testdaemon.AliceToken)
		if reads := len(r.Servers[0].Requests(pod)); got.Body != "a\n" || reads != wantReads {
			t.Errorf("%q: %+v after %d reads of the pod, want %d", resources, got, reads, wantReads)
		}
	}
}

func TestThePodOfALogIsReadOnlyIfTheFilterAllowsIt(t *testing.T) {
	t.Parallel()
	const pod = testdaemon.Pods + "/p"
	for wantReads, accepted := range []string{"/log$", "^/api/"} {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1), func(cfg *config.Configuration) {
			cfg.Listeners[0].Filter.AcceptPaths = []string{accepted}
		})
		r.Handle("GET "+pod, fakeapi.Text(200, "{}"))
		r.Handle("GET "+pod+"/log", fakeapi.Text(200, "2026-01-01T00:00:00.000000000Z a\n"))
		r.Servers[0].HandleLogHead(pod + "/log")
		got := r.Do(http.MethodGet, pod+"/log?follow=true", "")
		if reads := len(r.Servers[0].Requests(pod)); got.Body != "a\n" || reads != wantReads {
			t.Errorf("%q: %+v after %d reads of the pod, want %d", accepted, got, reads, wantReads)
		}
	}
}

// The client is shown nothing of the pod, so its policy does not have to allow this read.
func TestALogWithoutALineIsResumedAlthoughThePolicyAllowsOnlyLogs(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const pod = testdaemon.Pods + "/p"
		r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
			rule := policy.Rule{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods/log"}}
			cfg.Policies = append(cfg.Policies, policy.Config{Name: "logs", Rules: []policy.Rule{rule}})
			testdaemon.ClientOf(cfg, "alice").Grants[0].Policy = "logs"
		})
		lost := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = http.NewResponseController(w).Flush()
			time.Sleep(2 * time.Second)
		})
		r.Handle("GET "+pod, fakeapi.Text(200, `{"status":{"containerStatuses":[{"name":"c"}]}}`))
		r.Servers[0].Handle("GET "+pod+"/log", lost, fakeapi.Text(200, "2026-01-01T00:00:00.000000000Z a\n"))
		r.Servers[0].HandleLogHead(pod + "/log")
		got := r.Do(http.MethodGet, pod+"/log?follow=true", "", "Authorization", "Bearer "+testdaemon.AliceToken)
		if got.Body != "a\n" {
			t.Errorf("%+v", got)
		}
	})
}
