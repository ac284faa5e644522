//go:build page

package page

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func withShells(s admin.Status) admin.Status {
	since := time.Now().Add(-210 * time.Second)
	s.Shells = []admin.ShellStatus{
		{ID: "3fa9c1d2-77e0-4c55-9d1e-0a6b1f0c2d3e", Client: "staff", Person: "<b>ann</b>", Cluster: "prod", Namespace: "shop", Pod: "web-0", Container: "nginx", Since: since, Recorded: true},
		{ID: "90b1e6aa-1c02-4f6b-8a41-5d7c9e2f3a4b", Client: "ci", Cluster: "prod", Namespace: "build", Pod: "runner-7d9f8c6b54-x2x9q", Since: since},
	}
	s.Recording = &admin.RecordingStatus{Directory: "/var/log/kuberelay/sessions", Bytes: 3 << 29, MaxBytes: 100 << 30, FreeBytes: 512, Blocks: true, Error: "no space left on device"}
	return s
}

func TestThePageSaysWhoIsInWhichPod(t *testing.T) {
	p := chromium.open(t, startRelay(t, withShells(calm())).base, desk)
	p.await(shown)
	for part, all := range map[string][]string{
		"#shells": {
			"staff/<b>ann</b> prod shop/web-0 nginx 3 min ago ● recorded 3fa9c1d2-77e0", "ci prod build/runner-7d9f8c6b54-x2x9q 3 min ago not recorded",
			"Recordings in /var/log/kuberelay/sessions: 1.5 GiB of 100.0 GiB, 512 B free on the disk.",
		},
		"#warnings": {"exec sessions cannot be recorded, and are refused: no space left on device"},
	} {
		for _, want := range all {
			if got := p.text(part); !strings.Contains(got, want) {
				t.Errorf("%s has %q, want %q", part, got, want)
			}
		}
	}
}

func TestThePageSaysWhatIsHidden(t *testing.T) {
	s := withShells(calm())
	s.Shells = nil
	s.ShellsTotal = 2
	s.Redacted = true
	p := chromium.open(t, startRelay(t, s).base, desk)
	p.await(shown)
	if got := p.text("#shells"); !strings.Contains(got, "2 sessions running, shown only to operators.") || strings.Contains(got, "None") {
		t.Errorf("#shells has %q", got)
	}
	if got := p.text("#main"); !strings.Contains(got, "Reasons and exec sessions are hidden") {
		t.Errorf("#main has %q", got)
	}
}
