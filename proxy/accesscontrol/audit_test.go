package accesscontrol_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// A reload replaces and closes the audit log while a request is refused: the event is
// in the new log.
func TestARefusalDuringAReloadIsAudited(t *testing.T) {
	dir := t.TempDir()
	open := func(name string) *audit.Log {
		l, err := audit.Open(audit.Config{File: filepath.Join(dir, name)}, audit.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	var current atomic.Pointer[accesscontrol.Access]
	var with withheld
	before, after := accessFor(t, &with, nil), accessFor(t, &with, nil)
	before.Audit, after.Audit = open("before"), open("after")
	defer after.Audit.Close()
	current.Store(before)
	h := proxy.NewHandler(proxy.Options{Name: "shared", Registry: &accesscontrol.Registry{}, Observer: &noted{}, Shared: &accesscontrol.SharedOptions{
		Access: &current, Cluster: "test", Hosts: []string{"localhost"},
		Peer: func(*http.Request) *identify.Peer {
			current.Store(after)
			_ = before.Audit.Close()
			return &identify.Peer{Loopback: true}
		},
	}})
	if w := requestAt(t, h, "wrong"); w.Code != 401 {
		t.Fatal(w.Code)
	}
	raw, _ := os.ReadFile(filepath.Join(dir, "after"))
	if n := strings.Count(string(raw), "\n"); n != 1 {
		t.Errorf("%d events", n)
	}
}
