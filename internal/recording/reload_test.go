package recording

import (
	"strings"
	"testing"
)

func TestRetentionSettingsApplyOnlyToTheirOwnDirectory(t *testing.T) {
	for _, test := range []struct {
		name  string
		moves bool
		want  []string
	}{
		{"same directory", false, []string{"id-002"}},
		{"another directory", true, []string{"id-001", "id-002"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			r := newRig(t, Config{MaxTotalBytes: 100_000})
			r.run(strings.Repeat("x", 30_000))
			running := r.open(v5)

			smaller := Config{Directory: r.path(), MaxTotalBytes: 10_000}
			if test.moves {
				smaller.Directory = t.TempDir()
			}
			r.Configure(smaller)
			running.send(stdout, "after the reload")
			running.Close(Outcome{})
			equal(t, r.listed(Filter{}), test.want)
		})
	}
}

func TestADirectoryKeepsItsLimitWhenRecordingIsTurnedOff(t *testing.T) {
	r := newRig(t, Config{MaxTotalBytes: 10_000})
	running := r.open(v5)
	defer running.Close(Outcome{})
	r.Configure(Config{})
	wantError(t, running.fromServer(v5.frame(stdout, strings.Repeat("x", 30_000))), "maxTotalBytes")
}
