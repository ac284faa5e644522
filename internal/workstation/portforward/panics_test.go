package portforward

import (
	"io"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestAPanicAtTheStartIsItsError(t *testing.T) {
	for _, place := range []string{"forward: pod lookup", "forward: upgrade"} {
		plant.At(t, place)
		if _, err := newCluster(t).start("web-1 :7"); err == nil || !strings.Contains(err.Error(), guard.ErrPanicked.Error()) {
			t.Errorf("%s: %v", place, err)
		}
	}
}

func TestAPanicInASessionsReaderClosesTheSession(t *testing.T) {
	c := newCluster(t)
	planted := plant.At(t, "forward: frames of a session")
	address := c.forward("web-1 :7").addresses[0]
	planted.Await()
	dial(t, address, "x").finish("web-1:7\nx")
}

func TestAPanicCostsAtMostOneConnection(t *testing.T) {
	address := newCluster(t).forward("web-1 :7").addresses[0]
	for _, place := range []string{"forward: new streams", "forward: error stream"} {
		planted := plant.At(t, place)
		dial(t, address, "x").finish("web-1:7\nx")
		planted.Await()
	}
	plant.At(t, "forward: connection")
	if got, err := io.ReadAll(dial(t, address, "")); len(got) != 0 || err != nil {
		t.Errorf("got %q, %v; want a closed connection", got, err)
	}
	dial(t, address, "x").finish("web-1:7\nx")
}
