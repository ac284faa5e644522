package execsession

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/recording"
)

const version1 = "../../recording/testdata/version1"

func TestCopiesOfSeveralHosts(t *testing.T) {
	withHost(t, func(t *testing.T, h *host) {
		older := t.TempDir()
		if err := os.CopyFS(older, os.DirFS(h.dir)); err != nil {
			t.Fatal(err)
		}
		copies := In(older, version1, h.dir)
		for request, want := range map[*admin.SessionRequest]string{
			{Action: "list", ID: "id-003"}:                      `"host":"` + version1 + `"`,
			{Action: "export", ID: "a2"}:                        `"pod":"web-a2"`,
			{Action: "export", ID: "id-3"}:                      "another host has it",
			{Action: "verify"}:                                  `{"checked":6,"running":3,"anchored":0,"head":"","problems":null`,
			{Action: "verify", AuditLog: strings.NewReader("")}: version1 + ": the audit logs name no entry",
		} {
			if got := ask(copies, *request); !strings.Contains(got, want) {
				t.Errorf("%+v: %s, want %s", request, got, want)
			}
		}
		for want, shells := range map[string]Shells{"a1 a2 b3 id-003 id-004 id-005 ": copies, "a1 a2 b3 ": Of(h.Recorder)} {
			answer, err := shells.Answer(t.Context(), admin.SessionRequest{Action: "search"})
			if err != nil {
				t.Fatal(err)
			}
			var got string
			bundle, err := recording.ReadBundle(answer.Body)
			for err == nil {
				var entry recording.BundleEntry
				if entry, _, err = bundle.Next(); entry.Size > 0 {
					got += entry.Session.ID + " "
				}
			}
			if answer.Body.Close(); got != want || err != io.EOF {
				t.Errorf("a search reads %q, want %q: %v", got, want, err)
			}
		}
		if got := ask(In(h.dir, h.dir+"/none"), admin.SessionRequest{Action: "search"}); !strings.Contains(got, "there is no directory") {
			t.Errorf("a mistyped path: %s", got)
		}
	})
}
