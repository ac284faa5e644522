package daemon

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

func TestTheStatusNamesEachFileThatAStartWouldReject(t *testing.T) {
	for _, file := range []string{"test.kubeconfig", "test.token", "test.crt", "own.token", "spare.crt", "ci.crt", "webhook", "host.yaml"} {
		for name, damage := range fileDamages {
			t.Run(file+" is "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					in := newInstallation(t)
					d, err := in.build()
					in.must(err)
					problems := func() string {
						d.files.keeper.Round(d.files.inUse(t.Context()))
						return fmt.Sprint(d.Status().Problems)
					}
					before := problems()
					in.must(damage(in.path(file)))
					if after := problems(); strings.Contains(before, in.dir) || !strings.Contains(after, in.path(file)) {
						t.Errorf("before: %s\nafter: %s", before, after)
					}
				})
			})
		}
	}
}
