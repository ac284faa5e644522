package testdaemon

import (
	"bufio"
	"net/http"
	"strconv"
	"strings"
)

// AwaitMetric waits until a series that begins with name has the value.
func (r *Relay) AwaitMetric(name, value string) {
	r.T.Helper()
	r.Await(name+" is "+value, func() bool {
		resp, err := r.Client.Get("http://" + r.Daemon.AdminAddr().String() + "/metrics")
		if err != nil {
			r.T.Fatal(err)
		}
		for line := range strings.Lines(ReadAll(r.T, resp)) {
			if strings.HasPrefix(line, name) && strings.HasSuffix(line, " "+value+"\n") {
				return true
			}
		}
		return false
	})
}

// Metric is the value of one series of /metrics.
func (r *Relay) Metric(series string) (n int) {
	r.T.Helper()
	value, found := r.Metrics()[series]
	if !found {
		r.T.Fatalf("/metrics has no series %s", series)
	}
	n, err := strconv.Atoi(value)
	if err != nil {
		r.T.Fatal(err)
	}
	return n
}

// Metrics returns the value of each series of /metrics.
func (r *Relay) Metrics() map[string]string {
	r.T.Helper()
	req, err := http.NewRequestWithContext(r.T.Context(), http.MethodGet, "http://"+r.Daemon.AdminAddr().String()+"/metrics", http.NoBody)
	if err != nil {
		r.T.Fatal(err)
	}
	req.Header.Set("Accept-Encoding", "identity") // Tests poll, and gzip would be most of that work.
	resp, err := r.Client.Do(req)
	if err != nil {
		r.T.Fatal(err)
	}
	defer resp.Body.Close()
	all := make(map[string]string)
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		if series, value, found := strings.CutLast(lines.Text(), " "); found && !strings.HasPrefix(series, "#") {
			all[series] = value
		}
	}
	return all
}
