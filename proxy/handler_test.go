package proxy

import (
	"testing"

	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// All listeners share a registry.
func TestDrainOfAListenerLeavesTheStreamsOfOthers(t *testing.T) {
	var r accesscontrol.Registry
	var f flight.Flight[*accesscontrol.Caller]
	r.Add(&f)
	f.Attempt(&upstream.Upstream{ID: "u"}, true, nil)
	stream := flight.NewStream(func(err error) { t.Errorf("another listener's stream was ended: %v", err) })
	stream.At(true, false)
	f.Streaming(true, stream)
	NewHandler(Options{Name: "removed", Registry: &r}).Drain()
}
