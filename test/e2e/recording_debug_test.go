package e2e

import (
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestRecordingOfDebugContainers needs real kubectl, which chooses the form of each body, and has to
// accept the notice in both protocols.
func TestRecordingOfDebugContainers(t *testing.T) {
	b := newBastion(t)
	b.setup.clients[0] = b.recorded.client("all, record: true, recordNotice: Recorded.")
	b.write(t)
	b.start(t)
	b.audit = b.record()
	eachKubectl(t, func(t *testing.T, program kubectlProgram) {
		v := b.visit(t, b.recorded, program)
		for pod, flag := range map[string]string{v.pod: "--attach=false", v.pod + "-copy": "--copy-to=" + v.pod + "-copy"} {
			if out := v.run(nil, "debug", v.pod, flag, "--image=lab", "--container=reader", "--", "cat", "/marker"); out.code != 0 {
				t.Fatalf("kubectl debug %s: %+v", flag, out)
			}
			b.audit.await("the containers of "+pod, func() bool {
				return b.audit.find(func(e lab.AuditEvent) bool {
					return e.Annotations["kuberelay/pod"] == pod &&
						strings.HasPrefix(e.Annotations["kuberelay/containers"], `[{"name":"reader","image":"lab","command":["cat","/marker"]}`)
				}).AuditID != ""
			})
		}

		w := v.openWindow(90, 20, "debug", v.pod, "-it", "--quiet", "--image=lab", "--container=debugger", "--", "sh")
		if before := w.expect("Recorded.\r\n"); before != "" {
			t.Errorf("%q comes before the notice", before)
		}
		w.press("exit\r")
		shown, c := w.end(), v.recording("")
		if shown.code != 0 || c.output() != shown.stdout || !slices.Equal(c.header.Kuberelay.Command, []string{"sh"}) {
			t.Errorf("the recording has %+v and %q; the client saw %+v", c.header.Kuberelay, c.output(), shown)
		}
	})
}
