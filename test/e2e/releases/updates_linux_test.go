package releases

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

const installation = `apiVersion: kuberelay/v1alpha1
kind: Configuration
hostFile: $DIR/host.yaml
clusters: [{name: prod, kubeconfig: {path: $KUBECONFIG}, discovery: {mode: none}}]
credentials: [{name: prod, tokenFile: $DIR/token}]
policies: [{name: pods, rules: [{verbs: [list], apiGroups: [""], resources: [pods]}]}]
listeners: [{name: api, address: "{address}:$PORT", cluster: prod, mode: shared, identify: [uid]}]
gossip: {bindAddress: "{address}:$GOSSIP", secretKeyFiles: [$DIR/gossip.key]}
admin: {controlSocket: $DIR/admin.sock}
clients: [{name: ann, match: [{uid: 4001}], grants: [{cluster: prod, credential: prod, policy: pods}]}]
`

func (h *host) read(name string) string {
	h.t.Helper()
	text, err := os.ReadFile(filepath.Join(h.dir, name))
	must(h.t, err)
	return string(text)
}

func (h *host) write(name, text string) {
	h.t.Helper()
	must(h.t, os.WriteFile(filepath.Join(h.dir, name), []byte(text), 0o600))
}

// newInstallation returns a host with the CA key, and one that has joined it. Neither runs.
func newInstallation(t *testing.T, program string) (sender, receiver *host) {
	t.Helper()
	testenv.NeedAddress(t, "127.0.0.2")
	sender, receiver = newHost(t, "sender", program), newHost(t, "receiver", program)
	api := servePods(t)
	sender.configure(api, receiver, nil)
	values := map[string]string{"KUBECONFIG": api.Kubeconfig("probe"), "DIR": sender.dir}
	_, values["PORT"], _ = net.SplitHostPort(sender.address)
	_, values["GOSSIP"], _ = net.SplitHostPort(sender.gossip)
	sender.write("config.yaml", os.Expand(installation, func(name string) string { return values[name] }))
	sender.write("host.yaml", "{name: 127.0.0.1, address: 127.0.0.1}")
	ca, err := authority.New()
	must(t, err)
	sender.write(authority.CertFile, string(ca.Pair().Certificate))
	sender.write(authority.KeyFile, string(ca.Pair().Key))

	add := sender.command("hosts", "add", "127.0.0.2")
	add.Stderr = t.Output()
	bundle, err := add.Output()
	must(t, err)
	join := receiver.command()
	join.Args = []string{program, "join", "-", "--dir=" + receiver.dir}
	join.Stdin = strings.NewReader(string(bundle))
	if out, err := join.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return sender, receiver
}

// update runs hosts update, with an ssh that runs the receiver's program in its directory.
func (h *host) update(receiver *host) (output string, _ error) {
	h.write("ssh", fmt.Sprintf("exec %s renew --with-config --config=%s/config.yaml -\n", receiver.program, receiver.dir))
	cmd := h.command("hosts", "update", "--ssh=sh "+filepath.Join(h.dir, "ssh"))
	cmd.Env = append(cmd.Env, "PATH="+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestUpdatesDuringAnUpgradeFromTheLastRelease(t *testing.T) {
	released, current := releasedProgram(t), currentProgram(t)
	sender, receiver := newInstallation(t, released)
	for i, step := range []struct {
		sender, receiver string
		keepsEdit        bool
	}{
		{released, current, false},
		{current, released, false},
		{current, current, false}, // the first update after the upgrade
		{current, current, true},
		{released, current, false},
	} {
		if sender.program != step.sender || sender.daemon == nil {
			sender.stop()
			sender.program = step.sender
			sender.start()
		}
		receiver.program = step.receiver
		sender.write("config.yaml", fmt.Sprintf("%s# change %d\n", sender.read("config.yaml"), i))
		sender.write("token", fmt.Sprint("token-", i))
		receiver.write("config.yaml", receiver.read("config.yaml")+"# edit\n")

		output, err := sender.update(receiver)
		kept := receiver.read("config.yaml") != sender.read("config.yaml")
		if kept != step.keepsEdit || (err != nil) != kept || receiver.read("token") != sender.read("token") || strings.Contains(output, "updates.json") {
			t.Fatalf("step %d: the edit is kept: %t; %v\n%s", i, kept, err, output)
		}
	}
}
