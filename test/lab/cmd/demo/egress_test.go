package main

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/loadgen"
)

func TestTheEgressCanBeCutAndHealed(t *testing.T) {
	nothing := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	server, other := httptest.NewTLSServer(nothing), httptest.NewTLSServer(nothing)
	defer server.Close()
	defer other.Close()
	e, err := startEgress([]string{server.Listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	defer e.stop()
	client := server.Client()
	client.Transport.(*http.Transport).Proxy = func(*http.Request) (*url.URL, error) { return url.Parse(e.url) }
	for _, order := range []string{"/heal", "/cut", "/heal"} {
		e.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, order, nil))
		if err := loadgen.Check(client.Get(server.URL)); (err != nil) != (order == "/cut") {
			t.Errorf("after %s: %v", order, err)
		}
	}
	if loadgen.Check(client.Get(other.URL)) == nil {
		t.Error("it connects to a server that is not the lab's")
	}
}
