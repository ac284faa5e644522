//go:build slow

package daemon

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/internal/testing/polling"
)

// BenchmarkIdleReadiness reports the readiness check's share in the CPU profile of an idle kuberelay serve, with
// 300 clusters of three servers, and 9,900 clients. The daemon is a separate process, so that the servers do not count.
func BenchmarkIdleReadiness(b *testing.B) {
	const maxPercent = 3
	run := func(name string, args ...string) []byte {
		out, err := exec.Command(name, args...).CombinedOutput()
		if err != nil {
			b.Fatalf("%s: %v\n%s", name, err, out)
		}
		return out
	}
	dir := b.TempDir()
	program := filepath.Join(dir, "kuberelay")
	run("go", "build", "-ldflags=-w", "-o", program, "../cmd/kuberelay")
	options := fakeapi.Options{CA: fakeapi.NewCA(b)}
	cluster := fmt.Sprintf("kubeconfig: {path: %s}, servers: [%q, %q]",
		fakeapi.New(b, options).Kubeconfig("secret"), fakeapi.New(b, options).URL, fakeapi.New(b, options).URL)
	serve, err := launch.Start(exec.Command(program, "serve", "--config="+writeLargeConfig(b, dir, 300, cluster)))
	if err != nil {
		b.Fatal(err)
	}
	defer serve.Stop(time.Minute)
	socket := filepath.Join(dir, "admin.sock")
	polling.Schedule{Interval: time.Second, Timeout: time.Minute}.UntilNil(b, "readiness", func() error {
		return exec.Command("curl", "-f", "--unix-socket", socket, "http://localhost/readyz").Run()
	})

	profile := filepath.Join(dir, "profile")
	for _, seconds := range []string{"10", "30"} { // the first profile has the rest of the start
		run("curl", "-f", "-o", profile, "--unix-socket", socket, "http://localhost/debug/pprof/profile?seconds="+seconds)
	}
	top := run("go", "tool", "pprof", "-top", "-nodefraction=0", "-focus=watchReadiness", profile)
	summary := regexp.MustCompile(`accounting for \S+, ([\d.]+)% of \S+ total`).FindSubmatch(top)
	if summary == nil {
		b.Fatalf("pprof has printed no summary:\n%s", top)
	}
	b.Logf("%s", summary[0])
	percent, _ := strconv.ParseFloat(string(summary[1]), 64)
	b.ReportMetric(percent, "%samples")
	if percent >= maxPercent {
		b.Errorf("want less than %d%%:\n%s", maxPercent, top)
	}
}
