package nodetest

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// writer is a container that prints what the test tells it to, and ends when it is closed.
type writer struct {
	io.WriteCloser
	pod   string
	lines int
}

func startWriters(t *testing.T, pods ...lab.Pod) (writers []*writer) {
	for i, pod := range pods {
		check(t, syscall.Mkfifo(shared(pod.Name), 0o600))
		pods[i].Script = fmt.Sprintf("if [ -e /share/%s.ran ]; then echo next; echo life; exec sleep 1000; fi; touch /share/%[1]s.ran; cat /share/%[1]s", pod.Name)
	}
	check(t, cluster.Node.Run(step(t), pods...))
	for _, pod := range pods {
		fifo, err := os.OpenFile(shared(pod.Name), os.O_WRONLY, 0)
		check(t, err)
		t.Cleanup(func() { fifo.Close() })
		writers = append(writers, &writer{WriteCloser: fifo, pod: pod.Name})
	}
	return writers
}

// print returns once the node has the lines in its files.
func (w *writer) print(t *testing.T, lines, width int) {
	for range lines {
		w.lines++
		fmt.Fprintf(w, "%s %0*d\n", w.pod, width, w.lines)
	}
	eventually(t, "the node has the lines", func() bool { return len(w.onNode(t, false)) == w.lines })
}

// onNode returns the lines in the node's own files.
func (w *writer) onNode(t *testing.T, stamps bool) (lines []string) {
	files, err := cluster.Node.LogFiles(w.pod, 0)
	check(t, err)
	for _, name := range files {
		file, err := os.Open(name)
		if err != nil {
			return nil // it is being rotated
		}
		defer file.Close()
		var content io.Reader = file
		if strings.HasSuffix(name, ".gz") {
			content, err = gzip.NewReader(file)
			check(t, err)
		}
		entries, err := io.ReadAll(content)
		check(t, err)
		for entry := range strings.Lines(string(entries)) {
			stamp, text, _ := strings.Cut(entry, " stdout F ")
			if at, _ := time.Parse(time.RFC3339Nano, stamp); stamps {
				text = at.Format("2006-01-02T15:04:05.000000000Z07:00 ") + text
			}
			lines = append(lines, text)
		}
	}
	return lines
}

// followed is a log that a client follows.
type followed struct {
	route, query string
	*writer
	skipped int // lines that precede it

	mu    sync.Mutex
	text  strings.Builder // guarded by mu
	done  chan struct{}
	err   error     // valid once done is closed
	ended time.Time // likewise
}

func follow(t *testing.T, r route, w *writer, query string, skipped int) *followed {
	client := http.Client{Transport: &http.Transport{TLSClientConfig: cluster.TLSConfig()}}
	resp, err := client.Get(r.server + "/api/v1/namespaces/default/pods/" + w.pod + "/log?follow=true" + query)
	check(t, err)
	t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s%s: %s", w.pod, query, resp.Status)
	}
	f := &followed{route: r.name, query: query, writer: w, skipped: skipped, done: make(chan struct{})}
	go func() {
		defer close(f.done)
		_, f.err = io.Copy(f, resp.Body)
		f.ended = time.Now()
	}()
	return f
}

func (f *followed) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.text.Write(p)
}

func (f *followed) got() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.text.String()
}

func (f *followed) over() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// exact waits for the end, and reports whether the log has ended in order with the node's lines.
func (f *followed) exact(t *testing.T) bool {
	eventually(t, "the log ends", f.over)
	return f.err == nil && f.got() == strings.Join(f.onNode(t, strings.Contains(f.query, "timestamps"))[f.skipped:], "")
}

func (f *followed) String() string {
	got := f.got()
	return fmt.Sprintf("%s%s (%s): %v after %d of %d lines, …%q", f.pod, f.query, f.route, f.err, strings.Count(got, "\n"), f.lines-f.skipped, got[max(0, len(got)-60):])
}

func TestLogsOutliveTheKubeletAndTheirAPIServer(t *testing.T) {
	through := proxy(t)
	// The last two print nothing until the faults are over, and the very last nothing before them.
	all := startWriters(t, lab.Pod{Name: "busy"}, lab.Pod{Name: "quiet"}, lab.Pod{Name: "empty"})
	busy, quiet, empty := all[0], all[1], all[2]
	busy.print(t, 20, 1)
	quiet.print(t, 20, 1)
	time.Sleep(2100 * time.Millisecond) // so that sinceSeconds and sinceTime can leave those lines out
	beginnings := map[string]int{       // with the lines that each leaves out
		"": 0, "&timestamps=true": 0, "&limitBytes=100000000": 0, "&sinceSeconds=3600": 0, "&tailLines=5": 15, "&tailLines=1": 19,
		"&tailLines=0": 20, "&tailLines=0&timestamps=true": 20, "&sinceSeconds=1": 20, "&sinceTime=" + time.Now().UTC().Format(time.RFC3339): 20,
	}
	var ours, theirs []*followed
	for query, skipped := range beginnings {
		for _, w := range []*writer{busy, busy, busy, quiet, empty} {
			ours = append(ours, follow(t, through, w, query, min(skipped, w.lines)))
		}
		theirs = append(theirs, follow(t, direct(), busy, query, skipped))
	}
	time.Sleep(1100 * time.Millisecond) // see docs/streams.md: a log without a line has to be this old
	catchUp := func() {
		busy.print(t, 10, 1)
		for _, f := range ours {
			eventually(t, "the logs have caught up", func() bool {
				return f.writer != busy || f.over() || strings.HasSuffix(f.got(), fmt.Sprintf(" %d\n", busy.lines))
			})
		}
	}
	restartKubelet := func() {
		cluster.Node.KillKubelet()
		busy.print(t, 10, 1)
		check(t, cluster.Node.StartKubelet(step(t)))
		catchUp()
	}
	restartKubelet()
	for _, f := range theirs {
		eventually(t, "the kubelet's death has ended the direct logs", f.over)
	}

	busy.print(t, lab.RotateAfter/1000+1, 1000)
	eventually(t, "the log is rotated", func() bool { files, _ := cluster.Node.LogFiles(busy.pod, 0); return len(files) > 1 })
	catchUp()
	check(t, cluster.Servers[1].Kill()) // which has half of the logs; the later tests do not need it
	catchUp()
	if !testing.Short() {
		check(t, cluster.Servers[1].Start(step(t)))
		check(t, cluster.Servers[0].Kill())
		catchUp()
		check(t, cluster.Servers[0].Start(step(t)))
		restartKubelet()
	}

	for _, w := range all {
		w.print(t, 3, 1)
		w.Close()
	}
	var exact, silentlyCut int
	for _, f := range ours {
		if f.exact(t) {
			exact++
		} else {
			t.Error(f)
		}
	}
	for _, f := range theirs {
		if !f.exact(t) && f.err == nil {
			silentlyCut++
		}
	}
	t.Logf("through kuberelay, %d of %d logs equal the node's files; directly, %d of %d ended in order in their middle", exact, len(ours), silentlyCut, len(theirs))
}

func TestALogEndsWithItsContainersLife(t *testing.T) {
	if testing.Short() { // the long form measures, so it runs alone
		t.Parallel()
	}
	through := proxy(t)
	for _, w := range startWriters(t, lab.Pod{Name: "ends"}, lab.Pod{Name: "restarts", Restart: true}) {
		ours, theirs := follow(t, through, w, "", 0), follow(t, direct(), w, "", 0)
		w.print(t, 5, 1)
		withoutLine := follow(t, through, w, "&tailLines=0", 5)
		w.Close()
		for _, f := range []*followed{ours, theirs, withoutLine} {
			if !f.exact(t) {
				t.Error(f)
			}
		}
		later := ours.ended.Sub(theirs.ended).Round(time.Millisecond)
		if t.Logf("the container %s: its log has ended %v later than directly", w.pod, later); later > time.Second && !testing.Short() {
			t.Error("that is more than a second")
		}
	}
}
