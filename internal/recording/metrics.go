package recording

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// The outcomes of a session that had to be recorded.
const (
	complete = iota
	refused
	failed
	malformed
	results
)

// Why a recording was removed.
const (
	byAge = iota
	bySize
	removals
)

var (
	resultNames  = [results]string{"complete", "refused", "failed", "malformed"}
	removalNames = [removals]string{"age", "size"}
)

type counts struct {
	results [results]atomic.Uint64
	removed [removals]atomic.Uint64
}

var (
	resultsMetric = prometheus.NewDesc("kuberelay_recordings_total",
		"Exec sessions that required recording, by result.", []string{"result"}, nil)
	removedMetric = prometheus.NewDesc("kuberelay_recordings_removed_total",
		"Recordings that retention has removed, for their age or size.", []string{"reason"}, nil)
	activeMetric = prometheus.NewDesc("kuberelay_recordings_active",
		"Exec sessions that are being recorded.", nil, nil)
	writableMetric = prometheus.NewDesc("kuberelay_recording_writable",
		"1 while exec sessions can be recorded, else 0.", nil, nil)
	bytesMetric = prometheus.NewDesc("kuberelay_recording_bytes",
		"Size of all recordings.", nil, nil)
	protectedMetric = prometheus.NewDesc("kuberelay_recording_protected_bytes",
		"Size of the recordings that are running or younger than recording.minAge.", nil, nil)
	maxBytesMetric = prometheus.NewDesc("kuberelay_recording_max_bytes",
		"The setting recording.maxTotalBytes.", nil, nil)
	freeMetric = prometheus.NewDesc("kuberelay_recording_free_bytes",
		"Free space on the file system that holds the recordings.", nil, nil)
)

// Describe implements [prometheus.Collector].
func (r *Recorder) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		resultsMetric, removedMetric, activeMetric, writableMetric, bytesMetric, protectedMetric, maxBytesMetric, freeMetric,
	} {
		to <- d
	}
}

// Collect implements [prometheus.Collector]. The gauges exist only with a directory.
func (r *Recorder) Collect(to chan<- prometheus.Metric) {
	for i, name := range resultNames {
		to <- prometheus.MustNewConstMetric(resultsMetric, prometheus.CounterValue, float64(r.counts.results[i].Load()), name)
	}
	for i, name := range removalNames {
		to <- prometheus.MustNewConstMetric(removedMetric, prometheus.CounterValue, float64(r.counts.removed[i].Load()), name)
	}
	state := r.State()
	if state.Directory == "" {
		return
	}
	var active, writable int64
	for _, s := range r.all() {
		if s.file != nil && s.failure.Load() == nil {
			active++
		}
	}
	if state.Err == nil {
		writable = 1
	}
	for d, value := range map[*prometheus.Desc]int64{
		activeMetric: active, writableMetric: writable, bytesMetric: state.Bytes, protectedMetric: state.ProtectedBytes,
		maxBytesMetric: state.MaxBytes, freeMetric: state.FreeBytes,
	} {
		if value >= 0 {
			to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value))
		}
	}
}
