package forward_test

import (
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAnOwnPostSkipsAServerThatIsDownAndReturnsARefusal(t *testing.T) {
	t.Parallel()
	const path = "/api/v1/namespaces/n/serviceaccounts/a/token"
	for down := range 2 { // one of them is the server that is asked first
		s := testdaemon.NewStreams(t, 2)
		s.Servers[down].Down()
		up := s.Servers[1-down]
		up.Handle("POST "+path, fakeapi.Text(http.StatusCreated, "made"), fakeapi.Unauthorized())
		for _, want := range []int{http.StatusCreated, http.StatusUnauthorized} {
			if got, err := s.Cluster.Post(t.Context(), s.Cluster.Credentials, path, []byte("{}")); err != nil || got.Status != want {
				t.Errorf("got %d, %v, want %d", got.Status, err, want)
			}
		}
		if got := up.Requests("POST " + path); len(got) != 2 || got[0].Header.Get("Content-Type") != "application/json" {
			t.Errorf("the server got %+v, want two requests with JSON", got)
		}
	}
}
