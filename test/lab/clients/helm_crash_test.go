package clients

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// An API server is killed while it has most of the 100 writes that Helm sends at once.
func TestClientHelmThroughACrash(t *testing.T) {
	install(t, "helm")
	for name, alone := range map[string]bool{"another takes over": false, "the only one restarts": true} {
		t.Run(name, func(t *testing.T) {
			r := newRelay(t, proxyUser)
			r.run("mkdir -p large/templates")
			r.write("large/Chart.yaml", "{apiVersion: v2, name: large, version: 1.0.0}")
			r.write("large/templates/all.yaml", strings.Replace(manyConfigMaps, "800", "100", 1))
			arrived, release := r.holdCreates(10)
			helm := r.start(fmt.Sprintf("%s --retry-writes --discover-servers=%t -- helm install large ./large", runCommand(r), !alone))
			helm.until(func() error {
				if n := arrived.Load(); n < 100 {
					return fmt.Errorf("%d writes have arrived", n)
				}
				return nil
			})
			check(t, upstreams[0].Kill())
			killed := time.Now()
			if release(); alone {
				revive(t)
			}
			lost := strings.Count(helm.finish("STATUS: deployed"), "a write has lost its response")
			t.Logf("%d writes were lost, and Helm ended %v after the crash", lost, time.Since(killed).Round(time.Second/10))
			if lost < 90 {
				t.Error("want at least 90 lost writes, which is more than the retry budget allows")
			}
			check(t, r.counts("configmaps", 100)())
		})
	}
}

// holdCreates installs a webhook that admits some new ConfigMaps at once, and the others after release.
func (r *relay) holdCreates(admitted int32) (arrived *atomic.Int32, release func()) {
	arrived, released := new(atomic.Int32), make(chan struct{})
	release = sync.OnceFunc(func() { close(released) })
	webhook := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		var review struct{ Request struct{ UID, Name string } }
		if json.NewDecoder(q.Body).Decode(&review) == nil && review.Request.Name != "probe" && arrived.Add(1) > admitted {
			<-released
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview",`+
			`"response":{"uid":%q,"allowed":%t}}`, review.Request.UID, review.Request.Name != "probe")
	}))
	r.t.Cleanup(func() { release(); webhook.Close() })
	ca, _ := json.Marshal(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: webhook.Certificate().Raw}))
	r.write("webhook.yaml", fmt.Sprintf(`apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: %[1]s}
webhooks:
- name: hold.example.org
  admissionReviewVersions: [v1]
  sideEffects: None
  timeoutSeconds: 30
  clientConfig: {url: %[2]q, caBundle: %[3]s}
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
  rules: [{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [configmaps]}]
`, r.namespace, webhook.URL, ca))
	kubectl := "kubectl -n $NAMESPACE --kubeconfig=" + cluster.UserKubeconfig(proxyUser, upstreams[0].Index)
	r.run(kubectl+" create -f webhook.yaml; while "+kubectl+" create configmap probe --dry-run=server; do :; done", "denied")
	return arrived, release
}
