package forward_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

func TestThePodOfALogIsReadAtTheLogsServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/api/v1/namespaces/x/pods/p"
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle("GET "+path+"/log", fakeapi.Text(http.StatusOK, ""))
		s.Servers[0].Handle("GET "+path, fakeapi.Text(http.StatusOK, `{"kind":"Pod"}`),
			fakeapi.Text(http.StatusForbidden, ""), fakeapi.Text(http.StatusBadGateway, ""))
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path+"/log?follow=true", nil)
		source := forward.NewSource(&testdaemon.Gates(s.Cluster, &accesscontrol.Registry{},
			unobserved{}).Admit(httptest.NewRecorder(), r).Request)
		defer source.Close()
		if f := source.Open("follow=true", nil); f != nil {
			t.Fatalf("%+v", f)
		}
		defer source.Reject()
		var pod struct{ Kind string }
		if ok, err := source.Pod(&pod, time.Second); !ok || err != nil || pod.Kind != "Pod" {
			t.Errorf("got %+v, %t, %v", pod, ok, err)
		}
		if ok, err := source.Pod(&pod, time.Second); ok || err != nil {
			t.Errorf("without the right to read the pod: %t, %v", ok, err)
		}
		if _, err := source.Pod(&pod, time.Second); err == nil {
			t.Error("a failure of the server is no error")
		}
	})
}
