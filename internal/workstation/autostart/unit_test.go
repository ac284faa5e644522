package autostart

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestThePackagesHaveTheSameTemplates(t *testing.T) {
	for suffix, embedded := range map[string]string{".socket": socketTemplate, ".service": serviceTemplate} {
		path := "../../../systemd/user/" + unitPrefix + suffix
		if text, err := os.ReadFile(path); err != nil || string(text) != embedded {
			t.Errorf("%s differs from its copy in units: %v", path, err)
		}
	}
}

func TestNamesAndPathsStayText(t *testing.T) {
	t.Setenv("PATH", `/a b:/$c%d`)
	unit := string(serviceUnit(Proxy{Original: "a \"b\" %i $C\\\n[Service]"}, "/my bin/kuberelay", []string{"/x%h", "/$y"}))
	for _, want := range []string{
		`Environment="PATH=/a b:/$c%%d"`,
		`Environment="KUBECONFIG=/x%%h:/$y"`,
		`ExecStart=/bin/sh -c "exec \"$$0\" \"$$@\"" "/my bin/kuberelay" proxy --socket-activation --append-server-path --reject-paths= "--context=a \"b\" %%i $$C\\\x0a[Service]"`,
	} {
		if !strings.Contains(unit, "\n"+want+"\n") {
			t.Errorf("no line %s in:\n%s", want, unit)
		}
	}
}

// The record's form is stored on users' machines.
func TestListReadsRecordsAndSkipsOtherUnits(t *testing.T) {
	u := User{Units: t.TempDir()}
	for name, text := range map[string]string{
		"kuberelay-proxy@a-1.socket":    `# kuberelay autostart {"context":"a","kubeconfig":"/k","port":20001}` + "\n",
		"kuberelay-proxy@byhand.socket": "[Socket]\n",
	} {
		must(t, os.WriteFile(filepath.Join(u.Units, name), []byte(text), 0o600))
	}
	want := Proxy{Original: "a", Kubeconfig: "/k", Port: 20001, Unit: "kuberelay-proxy@a-1"}
	if all, err := u.List(); err != nil || len(all) != 1 || all[0] != want {
		t.Errorf("List() = %+v, %v, want %+v", all, err, want)
	}
}
