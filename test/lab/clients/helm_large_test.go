package clients

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const manyConfigMaps = `{{- range until 800}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: "{{$.Release.Name}}-{{.}}"}
data: {number: "{{.}}"}
{{- end}}
`

// This is a benchmark of the limits that kuberelay init writes. It is not in test/bench, because it needs
// a real API server.
func TestClientHelmWith800Objects(t *testing.T) {
	install(t, "helm")
	r, token := newRelay(t, serveUser), "kuberelay_"+rand.Text()
	limits := regexp.MustCompile(`(?m)^defaultLimits: .*\n`).FindString(read(t, "../../../internal/install/setup/config.yaml.tmpl"))
	r.write("relay.token", token)
	r.serve("bearer", limits+fmt.Sprintf(clientFormat, serveUser, os.Getuid(), sha256.Sum256([]byte(token))))
	r.export("HELM_NAMESPACE", r.namespace)
	r.run("mkdir -p large/templates")
	r.write("large/Chart.yaml", "{apiVersion: v2, name: large, version: 1.0.0}")
	r.write("large/templates/all.yaml", manyConfigMaps)

	kubeconfigs := [2]string{cluster.UserKubeconfig(proxyUser, upstreams[0].Index), r.path("relay.kubeconfig")}
	var ratios []float64
	for round := range 5 {
		var took [2]time.Duration
		for _, way := range []int{round % 2, 1 - round%2} { // neither always comes first
			began := time.Now()
			r.run(fmt.Sprintf("helm install --kubeconfig=%s large-%d-%d ./large", kubeconfigs[way], round, way), "STATUS: deployed")
			took[way] = time.Since(began).Round(time.Millisecond)
		}
		t.Logf("%v directly, %v through kuberelay", took[0], took[1])
		ratios = append(ratios, took[1].Seconds()/took[0].Seconds())
	}
	if slices.Sort(ratios); ratios[len(ratios)/2] > 1.2 {
		t.Errorf("Helm takes %.2f times as long as directly, want a median of at most 1.2", ratios)
	}

	// Helm retries after a 429, so its success does not show that there was none. An event with an upstream
	// has the API server's own 429, which a direct client gets too.
	created := 0
	for event := range strings.Lines(read(t, r.path("audit.jsonl"))) {
		if strings.Contains(event, `"code":429`) && !strings.Contains(event, `"kuberelay/upstream"`) {
			t.Fatalf("kuberelay has throttled Helm: %s", event)
		}
		created += strings.Count(event, `"code":201`)
	}
	if created < 800 {
		t.Errorf("the audit log has only %d created objects", created)
	}
}
