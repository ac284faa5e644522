package recording

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestRunningAndYoungRecordingsCountAsProtected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{MinAge: time.Hour, MaxAge: 3 * time.Hour})
		want := func(bytes int64) {
			t.Helper()
			const name = "kuberelay_recording_protected_bytes"
			r.maintain()
			must(t, testutil.CollectAndCompare(r.Recorder, strings.NewReader(fmt.Sprintf(
				"# HELP %[1]s Size of the recordings that are running or younger than recording.minAge.\n# TYPE %[1]s gauge\n%[1]s %d\n", name, bytes)), name))
		}
		r.run("old")
		old := r.State().Bytes
		want(old)
		time.Sleep(time.Hour + period)
		want(0)
		r.run("young")
		r = r.restart()
		young := r.State().Bytes - old
		want(young)
		running := r.open(v5)
		running.send(stdout, "running")
		open := r.State().Bytes - old - young
		want(young + open)
		time.Sleep(day)
		want(open)
		running.Close(Outcome{})
	})
}
