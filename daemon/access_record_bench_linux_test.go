//go:build slow && !race

package daemon_test

import (
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// crowdReloader starts a daemon with 10,000 clients. Each call of the result reloads it with a change of access,
// and returns the CPU time of that.
func crowdReloader(b *testing.B, auditFile string) func() time.Duration {
	path := crowd(b, 10_000)
	loads := 0
	load := func() (*config.Configuration, error) {
		cfg, err := config.Load(path)
		if err != nil {
			return nil, err
		}
		loads++
		cfg.Clients[0].FallThrough = loads%2 == 0
		cfg.Audit.File = auditFile
		return cfg, nil
	}
	cfg, err := load()
	if err != nil {
		b.Fatal(err)
	}
	d, err := daemon.New(cfg, daemon.Options{ConfigFile: path, Load: load})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { testdaemon.Stop(b, d) })
	if err := d.Start(b.Context()); err != nil {
		b.Fatal(err)
	}
	return func() time.Duration {
		runtime.GC()
		before := cpuTime()
		if _, err := d.Reload(b.Context()); err != nil { // it waits for the record
			b.Fatal(err)
		}
		return cpuTime() - before
	}
}

// BenchmarkReloadWithRecord compares reloads with and without an audit log, in turn.
func BenchmarkReloadWithRecord(b *testing.B) {
	log := filepath.Join(b.TempDir(), "audit.jsonl")
	reloadWithout, reloadWith := crowdReloader(b, ""), crowdReloader(b, log)
	var without, with time.Duration
	for b.Loop() {
		without += reloadWithout()
		with += reloadWith()
	}
	info, err := os.Stat(log)
	if err != nil {
		b.Fatal(err)
	}
	ratio := float64(with) / float64(without)
	b.ReportMetric(float64(without.Milliseconds())/float64(b.N), "cpu-ms-without")
	b.ReportMetric(float64(with.Milliseconds())/float64(b.N), "cpu-ms-with")
	b.ReportMetric(ratio, "ratio")
	b.ReportMetric(float64(info.Size())/float64(b.N+1)/1e6, "MB/record")
	if ratio > 2 {
		b.Errorf("the record makes a reload take %.2f times the CPU time", ratio)
	}
}
