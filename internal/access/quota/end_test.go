package quota

import (
	"maps"
	"testing"

	"k8s.io/apiserver/pkg/endpoints/request"

	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

func TestOnlyTheExcessOfAClientsWatchesIsEnded(t *testing.T) {
	var registry accesscontrol.Registry
	ended := map[string]int{}
	for _, client := range []string{"alice", "bob", "team/carol"} {
		for _, verb := range []string{"get", "watch", "watch", "watch"} {
			f := &flight.Flight[*accesscontrol.Caller]{}
			f.Caller = &accesscontrol.Caller{Client: &accesscontrol.Client{Name: client}}
			f.Caller.Request.Info = &request.RequestInfo{Verb: verb}
			f.End = func(error) { ended[client+" "+verb]++ }
			registry.Add(f)
		}
	}
	EndWatches(&registry)(map[string]int{"alice": 2, "team/carol": 4})
	if want := map[string]int{"alice watch": 2, "team/carol watch": 3}; !maps.Equal(ended, want) {
		t.Errorf("ended %v, want %v", ended, want)
	}
}
