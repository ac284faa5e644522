package forward_test

import (
	"fmt"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// TestAServersPathThatNamesAClusterIsNeverDropped: a kuberelay host would serve the request from
// its default cluster.
func TestAServersPathThatNamesAClusterIsNeverDropped(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartParity(t, testdaemon.EditRest(func(c *rest.Config) { c.Host += "/clusters/stage" }))
		for target, arrives := range map[string]string{
			"/api/v1/pods":                "/clusters/stage/api/v1/pods",
			"/version":                    "/clusters/stage/version",
			"/clusters/stage/api/v1/pods": "/clusters/stage/api/v1/pods",
		} {
			mark := fmt.Sprint("for ", target)
			r.Ask(t, "DELETE "+target+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": "+mark)
			if got := r.One(mark).Target; got != arrives {
				t.Errorf("%s arrives as %s, want %s", target, got, arrives)
			}
		}
	})
}
