//go:build slow

package proxy_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAPanicAtTheBeginningOfAWatchResetsOnlyItsStream(t *testing.T) {
	s := testdaemon.NewStreams(t, 1)
	server := httptest.NewTestServer(t, s.Handler)
	server.EnableHTTP2 = true
	server.StartTLS()
	watch := func() (*http.Response, error) {
		return server.Client().Get(server.URL + testdaemon.AllPods + "?watch=true&resourceVersion=100")
	}

	planted := plant.At(t, "beginning of a watch")
	if resp, err := watch(); err == nil {
		resp.Body.Close()
		t.Fatalf("the answer is %s, want a reset", resp.Status)
	}
	planted.Await()

	resp, err := watch()
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	s.Next(json.NewDecoder(resp.Body), s.History.Happen("ADDED", "a"))
}
