package clients

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

const prometheusFormat = `- {job_name: kuberelay, static_configs: [{targets: [%q]}]}
global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [rules.yml]
`

// Prometheus finds and scrapes pods through kuberelay, and kuberelay's own rules
// notice the dead API server.
func TestClientPrometheus(t *testing.T) {
	install(t, "prometheus")
	asInTheManual := func(t *testing.T) *relay {
		return startProxyWith(t, strings.TrimPrefix(recipe(t, "proxy --all-users"), "kuberelay proxy"))
	}
	bothWaysWith(t, asInTheManual, func(t *testing.T, r *relay) {
		job := r.recipe("api_server:") + r.recipe("relabel_configs:")
		if r.tls != "" {
			job = r.recipe("credentials_file:") + strings.ReplaceAll(r.recipe("relabel_configs:"), r.plain, r.tls)
		}
		r.write("prometheus.yml", job+fmt.Sprintf(prometheusFormat, r.admin))
		r.write("rules.yml", read(t, "../../../deploy/prometheus/kuberelay.rules.yml"))
		address := "127.0.0.1:" + freePort(t)
		prometheus := r.start(asAnotherUser() + "prometheus --web.listen-address=" + address)
		scraped := func(pod string) {
			r.createPod(pod, object{"containerPort": 8080})
			prometheus.until(holds(address, fmt.Sprintf(`shop_open{instance="%s/%s:8080"}`, r.namespace, pod)))
		}

		scraped("first")
		r.kill()
		scraped("second")
		prometheus.until(holds(address, fmt.Sprintf(`ALERTS{alertname="KuberelayUpstreamDown",upstream=%q}`, r.killed.Address())))
		// A pod without ports must not lead to the API server's own /metrics.
		check(t, holds(address, `absent(apiserver_request_total)`)())
		check(t, holds(address, `absent(up{instance=~"default/web.*"})`)())
		check(t, cluster.Do(t.Context(), http.MethodDelete, r.in("pods"), nil, nil))
		prometheus.until(holds(address, `absent(shop_open)`))
	})
}

// asAnotherUser returns what root writes before a command to give it a user of its own, as a package does. The
// command can still open the test's files.
func asAnotherUser() string {
	if os.Geteuid() != 0 {
		return ""
	}
	return "setpriv --reuid=61003 --regid=61003 --clear-groups --inh-caps=+dac_override --ambient-caps=+dac_override "
}

// holds returns a check that a query has a result.
func holds(address, query string) func() error {
	return func() error {
		var answer struct{ Data struct{ Result []any } }
		if err := getJSON("http://"+address+"/api/v1/query?query="+url.QueryEscape(query), &answer); err != nil {
			return err
		}
		if len(answer.Data.Result) == 0 {
			return fmt.Errorf("%s has no result", query)
		}
		return nil
	}
}

// freePort is for programs that do not say which port they got.
func freePort(t *testing.T) string {
	t.Helper()
	address, err := launch.FreeAddress("127.0.0.1:0")
	check(t, err)
	return strings.TrimPrefix(address, "127.0.0.1:")
}
