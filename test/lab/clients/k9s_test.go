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

	"github.com/kuberelay/kuberelay/test/lab"
)

// An API server is killed while k9s follows a log. The log goes on, the view of
// pods is still updated, and a shell and another view can be opened.
func TestClientK9s(t *testing.T) {
	install(t, "k9s")
	bothWays(t, func(t *testing.T, r *relay) {
		r.write(".config/k9s/config.yaml", "k9s: {skipLatestRevCheck: true}")
		r.createPod("first")
		k9s := openTerminal(r.shell, r.recipe("k9s --kubeconfig")+" --namespace $NAMESPACE")
		k9s.await(`first .*Running`)

		k9s.press("l")
		check(t, cluster.AppendLog(r.namespace+" before"))
		k9s.await(r.namespace + " before")
		r.kill()
		check(t, cluster.AppendLog(r.namespace+" after"))
		k9s.await(r.namespace + " after")

		k9s.press("Escape")
		r.createPod("second")
		k9s.await(`second .*Running`)

		k9s.press("s")
		k9s.await(`(?m)[#$] *$`)
		k9s.press(`'unset HISTFILE; echo answer=$((6*7))' Enter`)
		k9s.await(`answer=42`)
		k9s.press("exit Enter")
		k9s.await(`second .*Running`)

		k9s.press(":nodes Enter")
		k9s.await(`node-1 +Ready`)
	})
}

const ownNamespacesFormat = `clients:
- name: %[1]s
  match: [{tokenSHA256: "%[2]x"}]
  grants: [{cluster: prod, credential: prod, impersonate: {user: %[1]s, groups: [ops]}, policy: own, listNamespaces: allowed}]
policies:
- {name: own, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"], namespaces: [%[3]s, %[3]s-*]}, {verbs: [get], nonResourceURLs: ["*"]}]}
`

// The view of namespaces has exactly those that the policy names, also when one is created after
// an API server was killed.
func TestClientK9sShowsOwnNamespaces(t *testing.T) {
	install(t, "k9s")
	r := newRelay(t, serveUser)
	token := "kuberelay_" + rand.Text()
	r.write("relay.token", token)
	r.serve("bearer", fmt.Sprintf(ownNamespacesFormat, serveUser, sha256.Sum256([]byte(token)), r.namespace))
	r.run("export KUBECONFIG=" + cluster.Kubeconfig() + `
		kubectl create clusterrole $NAMESPACE --verb=list,watch --resource=namespaces
		kubectl create clusterrolebinding $NAMESPACE --clusterrole=$NAMESPACE --user=` + lab.BrokerUser)
	create := func(suffixes ...string) {
		for _, suffix := range suffixes {
			check(t, cluster.Create(t.Context(), "/api/v1/namespaces", named(r.namespace+suffix)))
		}
	}
	create("-db", "-web", "0", "1", "2", "3", "4")
	r.write(".config/k9s/config.yaml", "k9s: {skipLatestRevCheck: true}")
	k9s := openTerminal(r.shell, r.recipe("k9s --kubeconfig")+" --namespace $NAMESPACE --command namespaces")
	wantRows := func(want string) {
		t.Helper()
		eventually(t, func() error {
			screen := k9s.run(tmux + "capture-pane -p")
			var got []string
			for _, row := range regexp.MustCompile(`([a-z0-9-]+)\S* +Active`).FindAllStringSubmatch(screen, -1) {
				got = append(got, strings.Replace(row[1], r.namespace, "own", 1))
			}
			if slices.Sort(got); strings.Join(got, " ") != want {
				return fmt.Errorf("the rows are %q, want %s:\n%s", got, want, screen)
			}
			return nil
		})
	}
	wantRows("all own own-db own-web") // k9s adds the row all
	r.kill()
	create("5", "-new")
	wantRows("all own own-db own-new own-web")

	k9s.press(":pods Enter") // is sent as the client's user, unlike the list of namespaces
	r.checkFailover()
}

// terminal is a window of a tmux server of its own.
type terminal struct{ *shell }

const tmux = "tmux -S tmux.sock "

func openTerminal(s *shell, command string) terminal {
	s.t.Helper()
	s.start(tmux + "-D").until(func() error {
		_, err := os.Stat(s.path("tmux.sock"))
		return err
	})
	s.run(tmux + "new-session -d -x 180 -y 60 " + command)
	return terminal{s}
}

func (w terminal) press(keys string) {
	w.t.Helper()
	w.run(tmux + "send-keys " + keys)
}

func (w terminal) await(pattern string) {
	w.t.Helper()
	eventually(w.t, func() error {
		if screen := w.run(tmux + "capture-pane -p"); !regexp.MustCompile(pattern).MatchString(screen) {
			return fmt.Errorf("%#q is not on the screen:\n%s", pattern, screen)
		}
		return nil
	})
}
