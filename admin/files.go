package admin

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// FileStatus is a file or a socket that the process relies on.
type FileStatus struct {
	What     string `json:"what"` // the kind of file, as in the metrics
	Path     string `json:"path"`
	Error    string `json:"error,omitempty"`    // why it cannot be used; it is tried again every second
	Restored uint64 `json:"restored,omitempty"` // how often it was deleted or changed, and then recreated
}

// files reads the status of the files at each scrape.
type files struct {
	failing, restored *prometheus.Desc
	read              func() []FileStatus
}

// Files exports what read returns at each scrape: all files, each once. It must not block.
// Call Files once.
func (m *Metrics) Files(read func() []FileStatus) {
	labels := []string{"what", "path"}
	m.registry.MustRegister(&files{
		failing: prometheus.NewDesc("kuberelay_file_failing",
			"1 for a file or socket that cannot be used, 0 for the others.", labels, nil),
		restored: prometheus.NewDesc("kuberelay_file_restored_total",
			"Times that a deleted or changed file or socket was recreated.", labels, nil),
		read: read,
	})
}

// Describe implements [prometheus.Collector].
func (f *files) Describe(to chan<- *prometheus.Desc) {
	to <- f.failing
	to <- f.restored
}

// Collect implements [prometheus.Collector].
func (f *files) Collect(to chan<- prometheus.Metric) {
	metricsGuard.Do(func() {
		for _, s := range f.read() {
			path := strings.ToValidUTF8(s.Path, "?") // not truncated, so that labels stay unique
			failing := 0.0
			if s.Error != "" {
				failing = 1
			}
			to <- prometheus.MustNewConstMetric(f.failing, prometheus.GaugeValue, failing, s.What, path)
			to <- prometheus.MustNewConstMetric(f.restored, prometheus.CounterValue, float64(s.Restored), s.What, path)
		}
	})
}
