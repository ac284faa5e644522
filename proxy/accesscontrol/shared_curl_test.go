//go:build slow

package accesscontrol_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// This test has the tag because make test does not require curl.
func TestHTTP2AndHTTP1WithCurl(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	upload := []string{"--data-binary", "@" + r.File("large", strings.Repeat("x", 1<<20))}
	for _, version := range []string{"2", "1.1"} {
		for _, tc := range []struct {
			token        string
			args         []string
			status, body string
		}{
			{testdaemon.BobToken, nil, "200", "fine"},
			{"unknown", nil, "401", "Unauthorized"},
			{testdaemon.AliceToken, upload, "200", "fine"},
			{testdaemon.AliceToken, append([]string{"-H", "Expect: 100-continue"}, upload...), "200", "fine"},
			{testdaemon.BobToken, upload, "403", "Forbidden"},
			{"unknown", upload, "401", "Unauthorized"},
		} {
			args := append([]string{
				"-q", "-sS", "--noproxy", "*", "--http" + version, "--cacert", r.Path("clients.crt"), "-w", " %{http_version} %{http_code}",
				"-H", "Authorization: Bearer " + tc.token, "https://" + r.Daemon.Addr("tls").String() + testdaemon.Pods,
			}, tc.args...)
			out, err := exec.CommandContext(t.Context(), "curl", args...).CombinedOutput()
			if got := string(out); err != nil || !strings.Contains(got, tc.body) || !strings.HasSuffix(got, " "+version+" "+tc.status) {
				t.Errorf("--http%s %v, want %s: %v: %s", version, tc.args, tc.status, err, out)
			}
		}
	}
}
