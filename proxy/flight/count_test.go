package flight

import (
	"testing"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestCountEndsNothing(t *testing.T) {
	var r Registry[string]
	hung := &upstream.Upstream{ID: "hung"}
	read := fly(&r, hung, true)
	fly(&r, hung, false)
	fly(&r, &upstream.Upstream{ID: "other"}, true)
	if end, stay := r.Count(AtUpstream(hung.Cluster, "hung"), Abandon); end != 1 || stay != 1 || read.cause() != nil {
		t.Errorf("%d would end and %d stay, want 1 and 1; the read has ended with %v", end, stay, read.cause())
	}
}
