package logs

import (
	"context"
	"net/url"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	cri "k8s.io/cri-api/pkg/apis"
	runtimeapi "k8s.io/cri-api/pkg/apis/runtime/v1"
	"k8s.io/cri-client/pkg/logs"
)

// options reads a query as an API server and a kubelet do.
func options(t *testing.T, rawQuery string, now time.Time) *logs.LogOptions {
	t.Helper()
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		t.Fatal(err)
	}
	o := &logs.LogOptions{Follow: true, Timestamp: query.Get("timestamps") == "true"}
	if n, err := strconv.ParseInt(query.Get("tailLines"), 10, 64); err == nil {
		o.TailLines = &n
	}
	if n, err := strconv.Atoi(query.Get("sinceSeconds")); err == nil {
		o.Since = now.Add(-time.Duration(n) * time.Second)
	}
	if query.Has("sinceTime") {
		if o.Since, err = time.Parse(time.RFC3339, query.Get("sinceTime")); err != nil || query.Has("sinceSeconds") {
			t.Fatalf("an API server refuses %s", rawQuery)
		}
		o.Since = o.Since.Truncate(time.Second)
	}
	return o
}

// readLog returns the writes of a kubelet that is asked when the first known entries exist,
// and that follows the log to its end. To a reader that follows it, a rotated file is as if
// the old one went on.
func readLog(t *testing.T, entries []entry, known int, o *logs.LogOptions) []string {
	t.Helper()
	first := known
	for first > 0 && entries[first-1].file == entries[known-1].file {
		first--
	}
	file, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err := writeEntries(file, entries[first:known]); err != nil {
		t.Fatal(err)
	}
	var out writes
	if err := logs.ReadLogs(t.Context(), file.Name(), "c", o, container{file: file, later: entries[known:]}, &out, &out); err != nil {
		t.Fatal(err)
	}
	return out
}

func writeEntries(file *os.File, entries []entry) error {
	var text strings.Builder
	for _, e := range entries {
		text.WriteString(e.String())
	}
	_, err := file.WriteString(text.String())
	return err
}

// container writes the rest of its log and ends, when the reader has come to the file's end.
type container struct {
	cri.RuntimeService
	file  *os.File
	later []entry
}

func (c container) ContainerStatus(context.Context, string, bool) (*runtimeapi.ContainerStatusResponse, error) {
	status := &runtimeapi.ContainerStatus{State: runtimeapi.ContainerState_CONTAINER_EXITED}
	return &runtimeapi.ContainerStatusResponse{Status: status}, writeEntries(c.file, c.later)
}

// writes are one for each entry.
type writes []string

func (w *writes) Write(p []byte) (int, error) {
	*w = append(*w, string(p))
	return len(p), nil
}
