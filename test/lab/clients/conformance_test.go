package clients

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// needContainers matches the tests that run a webhook or an API server in a pod.
// kwok's pods run nothing.
const needContainers = "AdmissionWebhook|CustomResourceConversionWebhook|CustomResourceFieldSelectors|Aggregator"

// fixedName matches a test that cannot run twice at once, because its
// CustomResourceDefinition always has the same name.
const fixedName = "CustomResourceDefinition.Watch"

// Kubernetes' conformance tests of sig-api-machinery pass directly, through proxy
// and through serve. No API server is killed: they do not retry their writes.
func TestConformance(t *testing.T) {
	install(t, "kube-controller-manager")
	install(t, "kube-scheduler")
	build(t, "conformance", "../components", "./conformance")
	direct := newShell(t)
	direct.export("KUBECONFIG", cluster.Kubeconfig())
	startControllers(direct, "--leader-elect=false")
	proxy, serve := startProxy(t), startServe(t)
	suites := []*suite{{way: "direct", shell: direct}, {way: "proxy", shell: proxy.shell}, {way: "serve", shell: serve.shell}}

	// Most of them only wait, so all run at once that may.
	var collect []func()
	for _, s := range suites {
		collect = append(collect, s.begin("slow", "!Serial && Slow"), s.begin("fast", "!Serial && !Slow", "--ginkgo.skip="+fixedName))
	}
	for _, c := range collect {
		c()
	}
	for _, s := range suites {
		s.begin("serial", "Serial")()
		s.begin("fixed", "!Serial", "--ginkgo.focus="+fixedName)()
	}
	proxy.awaitAnswers()
	serve.awaitAnswers()

	for _, name := range slices.Sorted(maps.Keys(suites[0].results)) {
		for _, s := range suites {
			t.Run(s.way+": "+name, func(t *testing.T) {
				if result := s.results[name]; result.State != "passed" {
					t.Errorf("%q (directly: %q): %s", result.State, suites[0].results[name].State, result.Failure.Message)
				}
			})
		}
	}
}

// suite is the conformance tests on one way to the cluster.
type suite struct {
	*shell
	way     string
	results map[string]specReport // by name
}

// specReport is one test in Ginkgo's report.
type specReport struct {
	ContainerHierarchyTexts           []string
	LeafNodeType, LeafNodeText, State string
	Failure                           struct{ Message string }
}

// begin starts the tests with these labels. collect waits for their results.
func (s *suite) begin(part, labels string, flags ...string) (collect func()) {
	p := s.start(fmt.Sprintf("conformance --kubeconfig=$KUBECONFIG --dump-logs-on-failure=false --ginkgo.no-color --ginkgo.v --ginkgo.fail-on-empty "+
		"--ginkgo.label-filter='sig-api-machinery && Conformance && %s' --ginkgo.skip='%s' --ginkgo.json-report=%s.json %s", labels, needContainers, part, strings.Join(flags, " ")))
	return func() {
		if err := p.wait(time.Hour); err != nil {
			s.t.Errorf("%s, the %s tests: %v", s.way, part, err)
		}
		var reports [1]struct{ SpecReports []specReport }
		check(s.t, json.Unmarshal([]byte(read(s.t, s.path(part+".json"))), &reports))
		if s.results == nil {
			s.results = map[string]specReport{}
		}
		for _, r := range reports[0].SpecReports {
			if r.LeafNodeType == "It" && r.State != "skipped" {
				s.results[strings.Join(r.ContainerHierarchyTexts, " ")+" "+r.LeafNodeText] = r
			}
		}
	}
}
