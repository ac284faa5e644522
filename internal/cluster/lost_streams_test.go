package cluster

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestStreamsThatAreLostTogetherAreReportedTogether(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c := run(t, servers(t, 1))
		lines := func() []map[string]any {
			var all []map[string]any
			for _, line := range c.logs.FilterMessageSnippet("watches and followed logs").All() {
				fields := line.ContextMap()
				fields["message"] = line.Message
				all = append(all, fields)
			}
			return all
		}
		lost := c.Resumed
		lost(admin.ResumeDone, admin.ResumeLost, 0)
		lost(admin.ResumeFailed, admin.ResumeLost, 0)
		lost(admin.ResumeDone, admin.ResumeEnded, 0)
		lost(admin.ResumeImpossible, admin.ResumeDown, 0)
		lost(admin.ResumeImpossible, admin.ResumeEnded, 0) // it has not lost its server
		c.await("a log line", func() bool { return len(lines()) > 0 })
		lost(admin.ResumeDone, admin.ResumeLost, 0)
		c.await("another one", func() bool { return len(lines()) > 1 })
		const failure, success = "some watches and followed logs could not be resumed", "watches and followed logs were resumed"
		want := []map[string]any{
			{"message": failure, "cluster": "test", "continued": int64(2), "ended": int64(2)},
			{"message": success, "cluster": "test", "continued": int64(1), "ended": int64(0)},
		}
		if diff := cmp.Diff(want, lines()); diff != "" {
			t.Error(diff)
		}
	})
}
