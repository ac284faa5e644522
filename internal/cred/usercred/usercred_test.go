package usercred

import (
	"path/filepath"
	"testing"
)

func TestTheStoredNames(t *testing.T) {
	name, file := Name("prod", "ann.lee"), File("prod", "ann.lee")
	if name != "user.prod.ann.lee" || filepath.ToSlash(file) != "user-credentials/prod/ann.lee.kubeconfig" {
		t.Errorf("the name is %s, and the file %s", name, file)
	}
	cluster, client, ok := Parse(filepath.Join("etc", file))
	const want = "kuberelay users add ann.lee --cluster=prod --replace --credential-from=KUBECONFIG"
	if got := RenewCommand(cluster, client); !ok || got != want {
		t.Errorf("parsed: %t, and the command is %q", ok, got)
	}
	for _, other := range []string{"prod/ann.kubeconfig", "user-credentials/ann.kubeconfig", "user-credentials/prod/ann"} {
		if IsFile(other) {
			t.Errorf("%s counts as a stored credential", other)
		}
	}
}
