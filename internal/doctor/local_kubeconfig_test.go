package doctor

import (
	"os"
	"strings"
	"testing"
)

func TestEntriesOfTheLocalUsersKubeconfigThatCannotWork(t *testing.T) {
	for cluster, want := range map[string]Verdict{"prod": Failed, "removed": Warning} {
		_, f := brokered(t, &reviews{})
		if err := os.Rename(f.path("kubeconfig"), f.path("prod.kubeconfig")); err != nil {
			t.Fatal(err)
		}
		write(t, f.path("kubeconfig"), `{clusters: [{name: c, cluster: {server: "https://127.0.0.1:1/clusters/`+cluster+`"}}]}`)
		got := first(t, f.examine("127.0.0.1:0", "127.0.0.1:1", "DIR/kubeconfig", "DIR/prod.kubeconfig"), "kubeconfig")
		if got.Verdict != want || !strings.Contains(got.Text, f.path("kubeconfig")) || !strings.Contains(got.Do, "kuberelay renew --config=") {
			t.Errorf("%s: %+v, want %s", cluster, got, want)
		}
	}
}

func TestAnUnusableKubeconfigOfLocalUsersIsNotSkipped(t *testing.T) {
	_, f := brokered(t, &reviews{})
	if err := os.Rename(f.path("kubeconfig"), f.path("prod.kubeconfig")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(f.path("kubeconfig"), 0o755); err != nil {
		t.Fatal(err)
	}
	got := first(t, f.examine("DIR/kubeconfig", "DIR/prod.kubeconfig"), "kubeconfig")
	if got.Verdict != Warning || !strings.Contains(got.Text, "cannot check the local users' kubeconfig: read "+f.path("kubeconfig")) {
		t.Errorf("%+v", got)
	}
}
