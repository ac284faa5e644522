package clients

import (
	"fmt"
	"os"
	"regexp"
	"testing"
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
