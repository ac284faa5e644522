package verdicts

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

const (
	rulesFile = "deploy/prometheus/kuberelay.rules.yml"
	lostAlert = "KuberelayNoRedundancy"
)

func currentRules(t *testing.T) string {
	path, err := filepath.Abs("../../../" + rulesFile)
	must(t, err)
	return path
}

// Whatever the last release reports must still be reported after only the hosts, only the rules, or both are upgraded.
func TestAnUpgradeLosesNoAlert(t *testing.T) {
	if !longRun {
		t.Skip("builds another release: set KUBERELAY_E2E_LONG=1")
	}
	current := currentProgram(t)
	last, err := lab.LastRelease()
	must(t, err)
	source := buildRelease(t, last)
	oldRules := filepath.Join(source, rulesFile)
	for _, s := range situations() {
		for _, l := range s.layouts {
			if s.served && !s.lost {
				continue
			}
			t.Run(s.name+"/"+string(l), func(t *testing.T) {
				t.Parallel()
				old, upgraded := start(t, l, filepath.Join(source, "kuberelay"), s), start(t, l, current, s)
				old.awaitTools(old.program, s, old.status)
				patiently.UntilNil(t, "the same alerts", func() error {
					before, after := old.scrape(), upgraded.scrape()
					want := old.firing(oldRules, before)
					if len(want) == 0 {
						return errors.New("the last release has no alert")
					}
					for what, got := range map[string][]string{
						"rules": old.firing(currentRules(t), before), "hosts": old.firing(oldRules, after), "both": old.firing(currentRules(t), after),
					} {
						if slices.ContainsFunc(want, func(alert string) bool { return !slices.Contains(got, alert) }) {
							return fmt.Errorf("%v instead of %v after an upgrade of %s", got, want, what)
						}
					}
					t.Logf("alerts: %v", want)
					return nil
				})
			})
		}
	}
}

// awaitAlerts waits until the rules draw the same conclusions as the status.
func (w *world) awaitAlerts(s situation) {
	w.t.Helper()
	patiently.UntilNil(w.t, "true alerts", func() error {
		got := w.firing(currentRules(w.t), w.scrape())
		if contradicts(got) || s.healthy && len(got) > 0 || !s.served && len(got) == 0 || s.served && slices.Contains(got, lostAlert) != s.lost {
			return fmt.Errorf("the alerts are %v", got)
		}
		w.t.Logf("alerts: %v", got)
		return nil
	})
}

// contradicts reports whether one alert says that no host serves the cluster, and another that one server does.
func contradicts(alerts []string) bool {
	return slices.Contains(alerts, "KuberelayClusterUnavailable") && slices.Contains(alerts, lostAlert)
}

// series is an input of promtool.
type series struct {
	Series string `json:"series"`
	Values string `json:"values"`
}

// scrape returns series for half an hour in which nothing changes, and the client sends a request each minute.
func (w *world) scrape() (all []series) {
	before := w.metrics()
	w.request()
	for name, value := range w.metrics() {
		step := 0.0
		if strings.Contains(name, "_total{") {
			step = value - before[name]
		}
		all = append(all, series{name, fmt.Sprintf("%.3f+%.3fx30", value, step)})
	}
	return all
}

// metrics returns the present values by series. It shifts times, because promtool's clock starts at 0.
func (w *world) metrics() map[string]float64 {
	resp, err := http.Get("http://" + w.front.admin + "/metrics")
	must(w.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(w.t, err)
	all := make(map[string]float64)
	for line := range strings.Lines(string(text) + "up 1\n") {
		series, number, _ := strings.CutLast(strings.TrimSpace(line), " ")
		name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
		if !strings.HasPrefix(name, "kuberelay_") && name != "up" || strings.HasSuffix(name, "_bucket") {
			continue
		}
		value, err := strconv.ParseFloat(number, 64)
		must(w.t, err)
		if strings.HasSuffix(name, "_timestamp_seconds") {
			value -= float64(time.Now().Unix())
		}
		all[fmt.Sprintf(`%s{job="kuberelay",instance="host",%s}`, name, labels)] = value
	}
	return all
}

var alertName = regexp.MustCompile(`alertname="(\w+)"`)

// firing returns the alerts that fire at the end of the series. promtool lists them when it is told to expect none.
func (w *world) firing(rules string, input []series) (alerts []string) {
	type object = map[string]any
	query := object{"expr": `count by (alertname) (ALERTS{alertstate="firing"})`, "eval_time": "30m"}
	test, err := json.Marshal(object{
		"rule_files": []string{rules},
		"tests":      []object{{"interval": "1m", "input_series": input, "promql_expr_test": []object{query}}},
	})
	must(w.t, err)
	out, err := exec.CommandContext(w.t.Context(), "promtool", "test", "rules", w.write("alerts.yaml", string(test))).CombinedOutput()
	for _, match := range alertName.FindAllStringSubmatch(string(out), -1) {
		alerts = append(alerts, match[1])
	}
	if err != nil && alerts == nil {
		w.t.Fatalf("promtool: %v\n%s", err, out)
	}
	return alerts
}
