package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestRunMessagesBeforeItStartsItsCommand(t *testing.T) {
	t.Parallel()
	kubeconfig := "--kubeconfig=" + fakeapi.New(t, fakeapi.Options{}).Kubeconfig(realToken)
	home := t.TempDir()
	for name, text := range map[string]string{
		".bashrc": "export KUBECONFIG=/real PROMPT_COMMAND=:; mine=read", "rules": `- {verbs: ["*"], apiGroups: ["*"], resources: ["*"], except: [{verbs: [delete]}]}`,
	} {
		if err := os.WriteFile(filepath.Join(home, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct {
		args, variable, input string
		want                  result
	}{
		{args: "--read-only", want: result{2, "", "no command is given"}},
		{args: "true --read-only", want: result{0, "", "warning: --read-only stands after the command's name"}},
		{args: "--rules=" + home + "/rules -- true", want: result{0, "", "rules[0]: excepts delete, but deletecollection"}},
		{
			args: "--read-only -- sh", variable: "HELM_KUBEAPISERVER=https://staging.invalid", input: `printf "%s" "$HELM_KUBEAPISERVER"`,
			want: result{0, "", "warning: the command uses the context fake, and not what is named by HELM_KUBEAPISERVER"},
		},
		{
			args: "-- bash -i", input: `echo "[$(bash -c "$PROMPT_COMMAND" 2>&1)]"`, // as an inner shell does before its prompt
			want: result{0, "[]\n", "all of your permissions"},
		},
		{
			args: "--only-namespaces=a,b --read-only -- bash -i", input: `echo "$mine ${KUBECONFIG##*/} $KUBERELAY_RUN"` + "\nKUBECONFIG=/real\n" + `echo "[$KUBERELAY_RUN]"`,
			want: result{0, "read kubeconfig fake --read-only --only-namespaces=a,b\n[]\n", "kuberelay: this shell uses the context fake with --read-only --only-namespaces=a,b"},
		},
	} {
		cmd, _ := newRunCommand(t, append([]string{kubeconfig}, strings.Fields(tc.args)...)...)
		cmd.SysProcAttr.Setpgid, cmd.SysProcAttr.Setsid = false, true // an interactive shell must not find the test's terminal
		if cmd.Env = append(cmd.Env, "HOME="+home, tc.variable); tc.input != "" {
			cmd.Stdin = strings.NewReader(tc.input)
		}
		if r := execute(t, cmd); r.code != tc.want.code || !strings.HasSuffix(r.stdout, tc.want.stdout) || tc.want.stdout == "" && r.stdout != "" || !strings.Contains(r.stderr, tc.want.stderr) {
			t.Errorf("run %s: %+v, want %+v", tc.args, r, tc.want)
		}
	}
}
