package setupcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/access/issued"
)

func TestAnEarlierReleaseNeedsTheWholeRecordOfCertificates(t *testing.T) {
	copied := t.TempDir()
	if err := issued.Import(copied, nil); err != nil {
		t.Fatal(err)
	}
	for want, r := range map[string]userRevocation{
		"":                          {},
		"none is on record":         {noRecord: true},
		"its record cannot be read": {unreadable: os.ErrPermission},
		"is a copy of":              {file: filepath.Join(copied, "config.yaml")},
	} {
		r.replaces = true
		r.cutoffs = make(cutoffs, 1)
		r.done = &admin.Revoked{FollowsPeople: true, Hosts: &admin.Hosts{Applied: []admin.HostEffect{{Host: "a"}, {Host: "b"}}}}
		if err := r.incomplete(); err != nil {
			t.Errorf("with current hosts: %v", err)
		}
		r.done.Hosts.Applied[1].Outdated = true
		err := r.incomplete()
		names := strings.Contains(fmt.Sprint(err), want) && strings.HasSuffix(fmt.Sprint(err), "kuberelay on b")
		if (err == nil) != (want == "") || err != nil && !names {
			t.Errorf("beside an earlier release: %v, want %q", err, want)
		}
	}
}
