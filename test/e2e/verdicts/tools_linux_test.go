package verdicts

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// verdict is what a reader takes from a tool's output.
type verdict struct {
	served, failover, lost bool
	output                 string
}

// status reads the exit code, and the line below the table of upstreams. An error about the next start is the only
// one that leaves clients served.
func (w *world) status(program string) (verdict, error) {
	out, code := w.run(program, "status", "--admin="+w.front.admin)
	if code != 0 && code != 3 {
		return verdict{}, fmt.Errorf("status exits with %d: %s", code, out)
	}
	aboutNextStart := strings.Count(out, "ERROR: ") == 1 && strings.Contains(out, "do not restart it before")
	return verdict{
		served:   code == 0 || aboutNextStart,
		failover: strings.Contains(out, " has failover between "),
		lost:     strings.Contains(out, " has lost failover"),
		output:   "status:\n" + out,
	}, nil
}

// headline reads what the page shows first, and whether it ticks the cluster. The suite test/page checks that a browser
// draws these fields.
func (w *world) headline(string) (verdict, error) {
	resp, err := http.Get("http://" + w.front.admin + "/api/v1/status")
	if err != nil {
		return verdict{}, err
	}
	defer resp.Body.Close()
	var status struct {
		Summary  string
		Clusters []struct{ Outage string }
	}
	if err := json.NewDecoder(resp.Body).Decode(&status); err != nil {
		return verdict{}, err
	}
	text := status.Summary
	served := strings.Contains(text, "the cluster is served")
	if outage := status.Clusters[0].Outage; served != (outage == "") || !strings.Contains(text, outage) {
		return verdict{}, fmt.Errorf("the headline is %q, and the cluster's outage %q", text, outage)
	}
	if served && !strings.HasSuffix(text, " failover") {
		return verdict{}, fmt.Errorf("the headline says nothing about failover: %s", text)
	}
	return verdict{
		served: served, failover: strings.HasSuffix(text, "with failover"), lost: strings.HasSuffix(text, "lost failover"),
		output: "the headline: " + text,
	}, nil
}

// doctor reads the findings. It has a line about failover only if some upstream is usable, and clients are then
// served unless a check of their own access fails.
func (w *world) doctor(program string) (verdict, error) {
	subject := "--kubeconfig=" + w.path("user.kubeconfig")
	if w.layout == serve {
		subject = "--config=" + w.front.config
	}
	out, _ := w.run(program, "doctor", subject, "--timeout=3s", "--output=json")
	var result struct {
		Findings []struct{ Check, Verdict, Text string }
	}
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&result); err != nil {
		return verdict{}, fmt.Errorf("doctor: %w: %s", err, out)
	}
	v := verdict{output: "doctor:\n" + out}
	refused := false
	for _, f := range result.Findings {
		switch {
		case f.Verdict == "failed" && slices.Contains([]string{"credentials", "identity", "api-groups"}, f.Check):
			refused = true
		case f.Verdict != "failed" && f.Check == "failover":
			v.served = true
			v.failover = strings.Contains(f.Text, "failover between ")
			v.lost = f.Verdict == "warning" && !v.failover
		}
	}
	v.served = v.served && !refused
	return v, nil
}
