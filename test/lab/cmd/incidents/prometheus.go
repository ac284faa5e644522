package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

var ruleTime = regexp.MustCompile(`(\[|for: |offset )((?:\d+[smhd])+)`)

// shorten returns the rules with all ranges, offsets and waits in proportion to -minute.
func shorten(rules string) string {
	return ruleTime.ReplaceAllStringFunc(rules, func(text string) string {
		parts := ruleTime.FindStringSubmatch(text)
		d, _ := time.ParseDuration(strings.Replace(parts[2], "d", "h", 1)) // ruleTime has checked the form
		if strings.HasSuffix(text, "d") {
			d *= 24
		}
		return fmt.Sprintf("%s%dms", parts[1], shortened(d).Milliseconds())
	})
}

// shortened returns how long a time of the rules lasts on the real clock.
func shortened(d time.Duration) time.Duration {
	return time.Duration(d.Minutes() * float64(*minute)).Round(time.Millisecond)
}

func (w *world) startPrometheus(ctx context.Context) error {
	rules, err := os.ReadFile("deploy/prometheus/kuberelay.rules.yml")
	if err != nil {
		return err
	}
	config := fmt.Appendf(nil, "global: {scrape_interval: %dms, evaluation_interval: %[1]dms}\nrule_files: [%q]\nscrape_configs:\n",
		minute.Milliseconds()/2, w.file("rules.yml", shorten(string(rules))))
	for _, s := range w.services {
		config = fmt.Appendf(config, "- {job_name: %s, static_configs: [{targets: [%q, %q]}]}\n", s.job, s.hosts[0].metrics, s.hosts[1].metrics)
	}
	w.prometheus = w.address()
	_, err = w.launch(exec.CommandContext(ctx, "prometheus", "--config.file="+w.file("prometheus.yml", string(config)),
		"--storage.tsdb.path="+filepath.Join(w.dir, "tsdb"), "--web.listen-address="+w.prometheus))
	return err
}

// series is a part of a query's result.
type series struct {
	Metric map[string]string
	Values [][2]json.Number // of a range: the time, and the value
}

func (w *world) query(ctx context.Context, text string) ([]series, error) {
	code, body := send(ctx, http.MethodGet, w.prometheus+"/api/v1/query?query="+url.QueryEscape(text), "", "")
	if code != http.StatusOK {
		return nil, fmt.Errorf("%s: %d %s", text, code, body)
	}
	var answer struct{ Data struct{ Result []series } }
	err := json.Unmarshal(body, &answer)
	return answer.Data.Result, err
}

func (w *world) holds(ctx context.Context, text string) error {
	found, err := w.query(ctx, text)
	if err == nil && len(found) == 0 {
		err = errors.New(text + " has no value")
	}
	return err
}

// notTheLabs leaves out two true warnings about the set-up: the lab's authority expires soon, and
// the hosts differ, since each has its own addresses of the API servers.
const notTheLabs = `kind!="cluster-ca",alertname!="KuberelayConfigDrift"`

// calm returns nil if all hosts are scraped and have met, and no alert fires or waits.
func (w *world) calm(ctx context.Context) error {
	alerts := "ALERTS{" + notTheLabs + "}"
	if *short {
		alerts = `ALERTS{alertname=~"Kuberelay(Cluster|Credential).*"}`
	}
	found, err := w.query(ctx, alerts)
	if len(found) > 0 {
		return fmt.Errorf("alerts remain: %v", found)
	}
	return errors.Join(err, w.holds(ctx, "count(kuberelay_gossip_peers == 1) == 4"))
}

// alert is one that has fired.
type alert struct {
	name     string
	critical bool
	after    float64 // minutes of the rules since the incident began
}

func (w *world) alertsSince(ctx context.Context, job string, began time.Time) (fired []alert, err error) {
	found, err := w.query(ctx, fmt.Sprintf(`ALERTS{alertstate="firing",job=~"%s|",%s}[%dms]`, job, notTheLabs, time.Since(began).Milliseconds()))
	for _, s := range found {
		first, _ := s.Values[0][0].Float64() // decoding has checked it
		fired = append(fired, alert{
			name: strings.TrimPrefix(s.Metric["alertname"], "Kuberelay"), critical: s.Metric["severity"] == "critical",
			after: float64(time.UnixMilli(int64(first*1000)).Sub(began)) / float64(*minute),
		})
	}
	return fired, err
}
