package logs

import (
	"math/rand/v2"
	"strings"
	"time"
)

// entry is a line of a CRI log file: a line of the container, or a part of one.
type entry struct {
	at     time.Time
	output string
	text   string // without a newline at its end, it is a part
	file   int    // how often the file was rotated before
}

func (e entry) part() bool { return !strings.HasSuffix(e.text, "\n") }

func (e entry) String() string {
	tag := " F "
	if e.part() {
		tag = " P "
	}
	return e.at.Format(time.RFC3339Nano) + " " + e.output + tag + strings.TrimSuffix(e.text, "\n") + "\n"
}

// texts are what containers write. Many are equal, or end as others do.
var texts = []string{
	"ok\n", "ok\n", "ok\n", "ok\n", "\n", "\n", "o", "k\n", "\r10%", "name? ", "windows\r\n", "a longer line\n",
	"2026-12-31T23:59:57.000000000Z as a kubelet's\n", "2026-12-31T23:59:57Z as a program's\n", strings.Repeat("x", 700) + "\n",
}

// runtime writes what a container writes to its outputs into a log file.
type runtime interface {
	write(at time.Time, output, text string) []entry
}

// crio writes all that it reads at once, with one time stamp.
//
// Source: conmon, src/ctr_logging.c, write_k8s_log.
type crio struct{}

func (crio) write(at time.Time, output, text string) (entries []entry) {
	for line := range strings.Lines(text) {
		entries = append(entries, entry{at: at, output: output, text: line})
	}
	return entries
}

// containerd waits for the end of each output's line, unless that is too long. Each entry
// has a time stamp of its own.
//
// Source: containerd, internal/cri/io/logger.go, redirectLogs.
type containerd struct {
	longest int
	waiting map[string]string // by output
}

func (c containerd) write(at time.Time, output, text string) (entries []entry) {
	for text = c.waiting[output] + text; ; at = at.Add(2) {
		n := strings.IndexByte(text, '\n') + 1
		if n == 0 && len(text) > c.longest || n-1 > c.longest {
			n = c.longest
		}
		if n == 0 {
			c.waiting[output] = text
			return entries
		}
		entries, text = append(entries, entry{at: at, output: output, text: text[:n]}), text[n:]
	}
}

// newEntries returns all that a container's runtime writes.
func newEntries(r *rand.Rand) (entries []entry) {
	var writer runtime = crio{}
	concurrent := r.IntN(2) == 0
	if concurrent {
		writer = containerd{longest: []int{4, 64, 16 << 10}[r.IntN(3)], waiting: map[string]string{}}
	}
	zone := []*time.Location{time.UTC, time.FixedZone("", 5400), time.FixedZone("", -12600)}[r.IntN(3)]
	at, file, rotates := time.Date(2026, 12, 31, 23, 59, 57, 0, zone), 0, r.IntN(3) == 0
	for n := 1 + r.IntN(20); n > 0 || len(entries) == 0; n-- {
		pause := []time.Duration{time.Millisecond, time.Second, 5 * time.Second, 5 * time.Minute}[r.IntN(4)]
		at = at.Add(10*time.Microsecond + time.Duration(r.Int64N(int64(pause))))
		text := ""
		for range 1 + r.IntN(4) {
			text += texts[r.IntN(len(texts))]
		}
		stamp, output := at, "stdout"
		if r.IntN(4) == 0 {
			output = "stderr"
			if concurrent && len(entries) > 0 && r.IntN(2) == 0 { // it has waited for the other output
				stamp = entries[len(entries)-1].at.Add(-time.Duration(1+2*r.IntN(1000)) * time.Microsecond).Add(1)
			}
		}
		if rotates && r.IntN(5) == 0 {
			file++
		}
		for _, e := range writer.write(stamp, output, text) {
			e.file = file
			entries = append(entries, e)
		}
	}
	return entries
}
