package recording

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

func TestASessionThatOutlivesItsRecordingKeepsItsExitStatus(t *testing.T) {
	for name, size := range map[string]int{"complete": 1, "stopped": minLimitBytes} {
		t.Run(name, func(t *testing.T) {
			c := newRig(t, Config{MaxSessionBytes: minLimitBytes, OnFailure: OnFailureIgnore}).open(v5)
			c.send(stdout, strings.Repeat("x", size))
			c.send(status, `{"status":"Success"}`)
			result := c.Close(Outcome{EndedBy: flight.CloseUpstream})
			equal(t, result.Failure != "", name == "stopped")
			equal(t, result.EndedBy, EndedByExit)
			equal(t, result.ExitCode, new(0))
		})
	}
}
