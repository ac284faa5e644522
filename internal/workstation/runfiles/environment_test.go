package runfiles

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestTheEnvironmentLeadsToThePort(t *testing.T) {
	d := create(t)
	ours := d.kubeconfig()
	for name, c := range map[string]struct {
		narrowed                       bool
		inherited, has, lacks, ignored string
	}{
		"always": {inherited: "KUBECONFIG=/real =C:=x A=b=c", has: "KUBECONFIG=" + ours + " KUBERELAY_RUN=prod =C:=x A=b=c", lacks: "NO_PROXY KUBE_CONFIG_PATH"},
		"without narrowing, nothing is removed": {
			inherited: "KUBERNETES_SERVICE_HOST=h HELM_KUBETOKEN=t KUBE_CONFIG_PATHS=/real", has: "KUBERNETES_SERVICE_HOST=h HELM_KUBETOKEN=t KUBE_CONFIG_PATHS=/real", lacks: "KUBE_CONFIG_PATH",
		},
		"with narrowing": {
			narrowed: true, inherited: "KUBERNETES_SERVICE_HOST=h HELM_KUBEAPISERVER=https://prod/ HELM_KUBETOKEN=t KUBE_CONFIG_PATH=/real",
			has: "KUBE_CONFIG_PATH=" + ours, lacks: "KUBERNETES_SERVICE_HOST HELM_KUBEAPISERVER HELM_KUBETOKEN",
		},
		"another cluster is reported": {narrowed: true, inherited: "KUBE_HOST=https://staging KUBE_CONFIG_PATH=/other", lacks: "KUBE_HOST", ignored: "KUBE_HOST KUBE_CONFIG_PATH"},
		"another context stays":       {narrowed: true, inherited: "HELM_KUBECONTEXT=staging KUBE_CTX=staging", has: "HELM_KUBECONTEXT=staging KUBE_CTX=staging"},
		"a proxy":                     {inherited: "https_proxy=p", has: "https_proxy=p NO_PROXY=127.0.0.1 no_proxy=127.0.0.1"},
		"a proxy with exceptions":     {inherited: "HTTPS_PROXY=p NO_PROXY=.corp", has: "NO_PROXY=.corp,127.0.0.1 no_proxy=.corp,127.0.0.1"},
		"a proxy that is bypassed":    {inherited: "ALL_PROXY=p NO_PROXY=* no_proxy=127.0.0.1,a", has: "NO_PROXY=* no_proxy=127.0.0.1,a"},
	} {
		e := d.Environment(strings.Fields(c.inherited), "linux", Limits{Description: "prod", Narrowed: c.narrowed, InUse: []string{"/real", "https://prod"}})
		list := e.List()
		for entry := range strings.FieldsSeq(c.has) {
			if !slices.Contains(list, entry) {
				t.Errorf("%s: no %s in %q", name, entry, list)
			}
		}
		for variable := range strings.FieldsSeq(c.lacks) {
			if e.hasAny(variable) {
				t.Errorf("%s: %s is in %q", name, variable, list)
			}
		}
		if got := strings.Join(e.Ignored, " "); got != c.ignored {
			t.Errorf("%s: reported %q, want %q", name, got, c.ignored)
		}
	}
}

// Windows finds a variable in any spelling, but Terraform takes the names of its inputs from it.
func TestOnWindowsAVariableKeepsItsSpelling(t *testing.T) {
	d := create(t)
	got := d.Environment([]string{"TF_VAR_region=eu", "KubeConfig=real", "Helm_KubeToken=t"}, "windows", Limits{Narrowed: true}).List()
	got = slices.DeleteFunc(got, func(entry string) bool {
		return strings.HasPrefix(entry, "KUBE") && !strings.HasPrefix(entry, "KUBECONFIG=")
	})
	if want := []string{"KUBECONFIG=" + d.kubeconfig(), "TF_VAR_region=eu"}; !slices.Equal(got, want) {
		t.Errorf("the environment is %q, want %q", got, want)
	}
}

func TestTheManualListsEveryVariable(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/run.md")
	check(t, err)
	for _, name := range slices.Concat(serverOverrides, connectionOverrides) {
		if !strings.Contains(string(manual), "`"+name+"`") {
			t.Errorf("docs/run.md does not have %s", name)
		}
	}
}
