package cli

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestUsersAreAddedListedAndRemoved(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.Handle("GET /version", fakeapi.Text(200, `{"major":"1","minor":"37"}`))
	s.Handle(whoami, fakeapi.WhoAmI("system:serviceaccount:team:robot"))
	file, own := granted(t, s.Kubeconfig("probe")), filepath.Join(t.TempDir(), "own")
	k, err := clientcmd.LoadFromFile(s.Kubeconfig("very-secret"))
	if err != nil || api.FlattenConfig(k) != nil || clientcmd.WriteToFile(*k, own) != nil {
		t.Fatal("cannot write the user's kubeconfig: ", err)
	}
	for _, c := range []struct {
		args           string
		code           int
		stdout, stderr string
	}{
		{"users list", 0, "alice (other) prod read", ""},
		{"users add root", command.ExitUsage, "", "is not a person"},
		{"users add ann --replace", command.ExitUsage, "", "need --credential-from"},
		{"users add ann --auth=password --write-kubeconfig=k", command.ExitUsage, "", "want certificate or token"},
		{"users add ann --auth=token", command.ExitUsage, "", "--write-kubeconfig is missing"},
		{"users add ann --auth=token --write-kubeconfig=-", command.ExitUsage, "", "needs a file"},
		{"users add ann --auth=token --write-kubeconfig=k --replace", command.ExitUsage, "", "only for a new user"},
		{"users add ann --write-kubeconfig=k", command.ExitUsage, "", "needs --auth"},
		{"users add ann --valid-for=1h", command.ExitUsage, "", "needs --auth"},
		{"users add ann --auth=token --write-kubeconfig=k --valid-for=1h", command.ExitUsage, "", "only for a certificate"},
		{"users add ann --auth=certificate --write-kubeconfig=k --valid-for=0", command.ExitUsage, "", "more than zero"},
		{"users reissue ann --write-kubeconfig=k --context-prefix=\x1b", command.ExitUsage, "", "control characters"},
		{"users add system:admin --auth=token --write-kubeconfig=k", command.ExitUsage, "", "is reserved"},
		{"users reissue alice", command.ExitUsage, "", "--write-kubeconfig is missing"},
		{"users add ann --credential-from=", command.ExitUsage, "", "is empty"},
		{"users add ann --cluster-role=view", 0, "resourceNames: [alice, ann]", "ClusterRole view to: user ann"},
		{"users add ben --policy=read --credential-from=" + own, 0, "", `a token of the user "system:serviceaccount:team:robot"`},
		{"users list", 0, "ann prod read impersonation ann - ben prod read own token system:serviceaccount:team:robot unknown", ""},
		{"rbac", 0, "kuberelay-probes", "credential user.prod.ben gets no role"},
		{"users remove ann", 0, "", "update which users kuberelay may impersonate:\n     kuberelay rbac --cluster=prod"},
		{"users remove ben", 0, "", "delete serviceaccount robot --namespace=team"},
		{"users remove ben", 1, "", `there is no user "ben"`},
	} {
		r := run(t, "kuberelay", append(strings.Fields(c.args), "--config", file)...)
		if r.code != c.code || !strings.Contains(strings.Join(strings.Fields(r.stdout), " "), c.stdout) ||
			!strings.Contains(r.stderr, c.stderr) || strings.Contains(r.stdout+r.stderr, "very-secret") ||
			strings.Contains(r.stdout, "user.prod.ben") {
			t.Errorf("%+v, want %+v", r, c)
		}
	}
}

func TestAnOrdinaryUserIsToldToUseSudo(t *testing.T) {
	if os.Geteuid() != 0 {
		return // only root can run a command as another user
	}
	file := granted(t, fakeapi.New(t, fakeapi.Options{}).Kubeconfig("probe"))
	for _, mode := range []os.FileMode{0o700, 0o755} {
		for _, path := range []string{file, filepath.Dir(file), filepath.Dir(filepath.Dir(file))} {
			os.Chmod(path, mode)
		}
		for _, name := range []string{"doctor", "check"} {
			cmd := programCommand(t, "kuberelay", name, "--config", file)
			cmd.Path = "/proc/self/exe" // the user cannot reach it by its path
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 61234, Gid: 61234}}
			r := execute(t, cmd)
			if text := r.stdout + r.stderr; r.code != 1 || !strings.Contains(text, " sudo") || strings.Contains(text, "run ch") {
				t.Errorf("%s: %+v", name, r)
			}
		}
	}
}
