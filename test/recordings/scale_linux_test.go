//go:build slow && !race

package recordings

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/recording"
)

// fillDirectory writes recordings in which somebody types commands and reads logs. One in ten has
// DROP TABLE in a command that wraps, and in one in ten more that command fits the row.
func fillDirectory(t *testing.T, dir string, recordings, bytesEach int) {
	check(t, os.Mkdir(filepath.Join(dir, "index"), 0o700))
	index, err := os.Create(filepath.Join(dir, "index", "2026-01-01.jsonl"))
	check(t, err)
	defer index.Close()
	random := rand.New(rand.NewPCG(1, 1))
	var cast []byte
	for i := range recordings {
		cast = append(cast[:0], `{"version":2,"width":80,"height":24,"kuberelay":{"version":1,"tty":true}}`+"\n"...)
		for at := 0; len(cast) < bytesEach; at++ {
			for _, key := range "tail -n 20 /var/log/app.log" {
				cast = fmt.Appendf(cast, `[%d.000001,"o","%c"]`+"\n", at, key)
			}
			cast = fmt.Appendf(cast, `[%d.500000,"o","\r\n`, at)
			for range 20 {
				cast = fmt.Appendf(cast, `2026-01-01T10:00:00Z \u001b[32mINFO\u001b[m request=%016x path=/api/orders/%d status=200 größe=%d\r\n`, random.Uint64(), random.IntN(1e6), random.IntN(1e4))
			}
			cast = append(cast, `$ "]`+"\n"...)
		}
		switch i % 10 {
		case 0:
			cast = fmt.Appendf(cast, `[99999.0,"o","%78s \rTABLE\r\n"]`+"\n", "DROP ")
		case 1:
			cast = append(cast, `[99999.0,"o","DROP TABLE\r\n"]`+"\n"...)
		}
		s := recording.Session{
			ID: fmt.Sprintf("%08x", i), Client: "dev", Person: "ann", Cluster: "prod", Namespace: "shop", Pod: "web-0", Subresource: "exec",
			Command: []string{"bash"}, TTY: true, Recorded: true, Started: time.Unix(int64(i), 0),
		}
		check(t, json.NewEncoder(index).Encode(map[string]any{"version": 1, "number": 2*i + 1, "event": "begin", "session": s}))
		s.Ended, s.Bytes, s.SHA256 = s.Started.Add(time.Hour), int64(len(cast)), fmt.Sprintf("%x", sha256.Sum256(cast))
		check(t, json.NewEncoder(index).Encode(map[string]any{"version": 1, "number": 2*i + 2, "event": "end", "session": s}))
		check(t, os.WriteFile(filepath.Join(dir, s.File()), cast, 0o600))
	}
}

// TestSearchAtScale searches 2 MB, or as many as KUBERELAY_SEARCH_MB says, and logs the time beside grep's.
func TestSearchAtScale(t *testing.T) {
	megabytes, counts := 2, []int{100}
	if n, err := strconv.Atoi(os.Getenv("KUBERELAY_SEARCH_MB")); err == nil {
		megabytes, counts = n, []int{1000, 10_000}
	}
	for _, recordings := range counts {
		t.Run(strconv.Itoa(recordings), func(t *testing.T) {
			dir := t.TempDir()
			fillDirectory(t, dir, recordings, megabytes*1e6/recordings)
			measure := func(program string, args ...string) (lines int, peakBytes int64) {
				cmd, began := exec.CommandContext(t.Context(), program, args...), time.Now()
				out, err := cmd.Output()
				check(t, err)
				usage := cmd.ProcessState.SysUsage().(*syscall.Rusage)
				lines, peakBytes = bytes.Count(out, []byte("\n")), usage.Maxrss<<10
				t.Logf("%s over %d MB: %d lines in %v, with %v of CPU", filepath.Base(program), megabytes, lines,
					time.Since(began).Round(time.Millisecond), (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Round(time.Millisecond))
				return lines, peakBytes
			}
			measure("grep", "-r", "DROP TABLE", dir)
			lines, peak := measure(kuberelay(t), "sessions", "search", "DROP TABLE", "-o", "json", "--directory", dir)
			t.Logf("memory: %d MB at most", peak/1e6)
			if lines != recordings/5 || peak > 100e6 {
				t.Errorf("%d lines with %d MB of memory, want %d with less than 100 MB", lines, peak/1e6, recordings/5)
			}
		})
	}
}
