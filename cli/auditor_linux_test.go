//go:build slow

package cli

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// observed has the users whose writes a host has served at a moment.
type observed struct {
	step    string
	host    teamHost
	at      time.Time
	writers []string
}

// tryWrites sends a write to a host with each kubeconfig that exists, and is named after its client.
func (m team) tryWrites(step string, h teamHost, clients ...string) observed {
	m.t.Helper()
	o := observed{step: step, host: h, at: time.Now()}
	for _, client := range clients {
		if _, err := os.Stat(m.file(client)); err != nil {
			continue
		}
		c := configOf(m.t, m.file(client))
		c.Host = strings.Replace(c.Host, m.address, h.address, 1)
		code, body := askWith(m.t, c, http.MethodDelete, "/api/v1/namespaces/default/pods/p")
		switch {
		case code == http.StatusUnauthorized || code == http.StatusForbidden:
		case code >= http.StatusInternalServerError:
			m.t.Fatalf("%s: %s gets %d: %s", step, client, code, body)
		default:
			o.writers = append(o.writers, client)
		}
	}
	return o
}

func TestTheAuditLogSaysWhoCouldWrite(t *testing.T) {
	m := newTeam(t)
	first, second := m.teamHost, m.second
	var history []observed
	observe := func(step string, hosts ...teamHost) {
		t.Helper()
		for _, h := range hosts {
			history = append(history, m.tryWrites(step, h, "carol", "ci", "night-job", "reader"))
		}
	}
	add := func(name, auth, policy string) {
		t.Helper()
		m.expect(0, "Added", "users add "+name+" --auth="+auth+" --policy="+policy+m.writing(name))
	}
	observe("the start", first, second)
	add("reader", "token", "read-only")
	add("ci", "token", "everything")
	observe("a reload", first, second)
	m.update(0, "updated", "")
	observe("an update", first, second)

	m.stopSecond()
	add("night-job", "token", "everything")
	add("carol", "certificate", "everything")
	m.update(0, "updated", "")
	stopSecond := second.start()
	first.awaitStatus("alive .* same", true)
	observe("an update while the host was stopped", first, second)

	m.expect(0, "host "+second.address, "revoke ci")
	observe("a revocation", first, second)
	for _, h := range []teamHost{first, second} {
		noError(t, os.Rename(h.path("audit.jsonl"), h.path("audit.jsonl.1")))
		h.expect(0, "", "reload")
	}
	observe("a rotation", first, second)
	afterRotation := history[len(history)-1]
	m.expect(0, "has access again", "revoke ci --lift")
	m.expect(0, "Removed", "users remove night-job")
	observe("a lifted revocation, and a removal on one host", first, second)
	m.stop()
	stopSecond()

	if output, err := exec.Command("gzip", first.path("audit.jsonl.1")).CombinedOutput(); err != nil {
		t.Fatalf("gzip: %v: %s", err, output)
	}
	who := operator.Current()
	author := fmt.Sprint("uid ", *who.UID)
	if who.LoginUID != nil {
		author = fmt.Sprint("uid ", *who.LoginUID)
	}
	authors := map[teamHost]string{first: author, second: author + " at " + first.address}
	writers := func(o observed, to time.Time, author string) (clients []string) {
		for _, w := range testdaemon.Writers(t, "..", o.host.dir, "prod", o.at, to) {
			clients = append(clients, w.Client)
			if w.By != author {
				t.Errorf("after %s, at %s: %+v, want it allowed by %s", o.step, o.host.address, w, author)
			}
		}
		slices.Sort(clients)
		return clients
	}
	for _, o := range history {
		if got := writers(o, o.at, authors[o.host]); !slices.Equal(got, o.writers) {
			t.Errorf("after %s, at %s: the recipe says %q, but %q could write", o.step, o.host.address, got, o.writers)
		}
	}
	if got := writers(history[0], time.Now(), author); !slices.Equal(got, []string{"carol", "ci", "night-job"}) {
		t.Errorf("over the whole time: %q", got)
	}
	noError(t, os.Remove(second.path("audit.jsonl.1")))
	if got := writers(afterRotation, afterRotation.at, "unknown"); !slices.Equal(got, afterRotation.writers) {
		t.Errorf("the new file alone says %q, but %q could write", got, afterRotation.writers)
	}
}

func TestAnIssuedCertificateIsAuditedOnce(t *testing.T) {
	m := newTeam(t)
	whileRunning := m.issue("--client=alice")
	m.stop()
	whileStopped := m.issue("--client=dave")
	m.start()()
	stop := m.start()
	m.update(0, "updated", "")
	stop()
	m.stopSecond()
	for _, name := range []string{whileRunning, whileStopped} {
		for h, from := range map[teamHost]string{m.teamHost: "", m.second: `"kuberelay/operation-from":"` + m.address} {
			events := slices.DeleteFunc(strings.Split(read(t, h.path("audit.jsonl")), "\n"), func(line string) bool {
				return !strings.Contains(line, name)
			})
			issuer := fmt.Sprintf(`"verb":"issue","user":{"username":"operator","uid":"%d"}`, os.Geteuid())
			if len(events) != 1 || !strings.Contains(events[0], issuer) || !strings.Contains(events[0], from) {
				t.Errorf("the events of %s at %s: %q", name, h.address, events)
			}
		}
	}
}
