package releases

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

const pods = "/api/v1/pods"

// A state file of v0.11.0 has only the names of revoked clients. Without a record, a rename would let the token in.
func TestAnUpgradeAddsRecordsToAStateFile(t *testing.T) {
	needLongRun(t)
	old := buildRelease(t, "v0.11.0")
	h, peer := startPair(t, servePods(t), old, old, "ann", "ben")
	h.run("revoke", "ann")
	awaitPods("ann", http.StatusUnauthorized, h, peer)
	h.stop()
	peer.stop()
	h.wantStoredRecord("ann", false)

	h.program = currentProgram(t)
	h.start()
	h.awaitRecord("ann", fingerprint("ann"))
	h.stop()
	h.wantStoredRecord("ann", true)

	h.rename("ann", "anna")
	h.start()
	awaitPods("ben", http.StatusOK, h)
	awaitPods("ann", http.StatusUnauthorized, h)
	h.run("revoke", "--lift", "ann")
	awaitPods("ann", http.StatusOK, h)
}

func TestRevocationsWithTheLastRelease(t *testing.T) {
	released := releasedProgram(t)
	current := currentProgram(t)
	clients := []string{"old-old", "old-new", "new-old", "new-new"} // who revokes, and who lifts
	hosts := make(map[string]*host)
	hosts["old"], hosts["new"] = startPair(t, servePods(t), released, current, clients...)
	for _, client := range clients {
		revoker, lifter, _ := strings.Cut(client, "-")
		awaitPods(client, http.StatusOK, hosts["old"], hosts["new"])
		for _, reason := range []string{"on leave", "has left"} {
			hosts[revoker].run("revoke", client, "--reason="+reason)
			awaitPods(client, http.StatusUnauthorized, hosts["old"], hosts["new"])
			hosts["new"].awaitStoredReason(client, reason)
		}
		hosts["new"].awaitRecord(client, fingerprint(client))
		hosts["old"].awaitRecord(client, fingerprint(client))

		hosts[lifter].run("revoke", "--lift", client)
		awaitPods(client, http.StatusOK, hosts["old"], hosts["new"])
	}
	for _, client := range clients { // no later exchange has undone a lift
		awaitPods(client, http.StatusOK, hosts["old"], hosts["new"])
	}
}

func TestTheLastReleaseIsNamedAndKeepsWhatItDoesNotUnderstand(t *testing.T) {
	const cutoff = "certificate:202701081504552bd806c97f0e00af1a1fc3328fa763a9@c240d4ed"
	old, current := startPair(t, servePods(t), releasedProgram(t), currentProgram(t), "ann")
	for _, h := range []*host{old, current} { // no entry of a record stands for a uid, so the record has the hash of that match
		h.rename("ann", "job\n  match: [{uid: 42001}]\n- name: ann")
		h.run("reload")
	}
	patiently.UntilNil(t, "the command to name the earlier release", func() error {
		out, err := current.command("revoke", "job", cutoff).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "on a is v0.15.0") || !strings.Contains(string(out), "has no effect on a until") {
			return fmt.Errorf("it has ended with %s", out)
		}
		return nil
	})
	current.stop()
	old.stop()
	old.start()
	old.run("revoke", "ann") // it writes its state file again
	old.stop()
	state, err := os.ReadFile(filepath.Join(old.dir, "state.json"))
	must(t, err)
	if !strings.Contains(string(state), cutoff) || !strings.Contains(string(state), " match:") {
		t.Errorf("the earlier release has dropped a part of the revocations:\n%s", state)
	}

	old.program = current.program
	old.rename("job", "nightly")
	old.start()
	old.awaitRecord(cutoff, "")
	old.awaitRecord("nightly", "")
}

func servePods(t *testing.T) *fakeapi.Server {
	t.Helper()
	api := fakeapi.New(t, fakeapi.Options{UID: "prod"})
	api.Handle(pods, fakeapi.Text(http.StatusOK, "pods"))
	return api
}

// startPair starts two peers with the same clients.
func startPair(t *testing.T, api *fakeapi.Server, programOfA, programOfB string, clients ...string) (a, b *host) {
	t.Helper()
	a = newHost(t, "a", programOfA)
	b = newHost(t, "b", programOfB)
	a.configureWithTokens(api, b, clients)
	b.configureWithTokens(api, a, clients)
	a.start()
	b.start()
	return a, b
}

// tokenOf returns the token of the client that first had a name. It differs from that name, which revoke would
// otherwise read as a token after a rename.
func tokenOf(client string) string { return "token-of-" + client }

// configureWithTokens is like configure, but gives each client the token from tokenOf.
func (h *host) configureWithTokens(api *fakeapi.Server, peer *host, clients []string) {
	h.t.Helper()
	var tokens []string
	for _, client := range clients {
		tokens = append(tokens, tokenOf(client))
	}
	h.configure(api, peer, tokens)
	for _, client := range clients {
		h.rename(tokenOf(client), client)
	}
}

// fingerprint returns a client's token as a record has it.
func fingerprint(client string) string {
	sum := sha256.Sum256([]byte(tokenOf(client)))
	return fmt.Sprintf("token:%x", sum[:4])
}

// awaitPods waits until a list of pods with a client's token gets the status code from each host.
func awaitPods(client string, code int, hosts ...*host) {
	for _, h := range hosts {
		h.t.Helper()
		h.await(code, tokenOf(client), http.MethodGet, pods, "")
	}
}

// rename changes a client's name in the configuration file. Its token stays.
func (h *host) rename(from, to string) {
	h.t.Helper()
	path := filepath.Join(h.dir, "config.yaml")
	text, err := os.ReadFile(path)
	must(h.t, err)
	before, after, found := strings.Cut(string(text), "- name: "+from+"\n")
	if !found {
		h.t.Fatalf("%s has no client %s", h.name, from)
	}
	must(h.t, os.WriteFile(path, []byte(before+"- name: "+to+"\n"+after), 0o600))
}

// clientStatus is a part of admin.ClientStatus, whose package would add dependencies to this module.
type clientStatus struct {
	Name    string
	Revoked bool
	Covers  string
}

// awaitRecord waits until the status lists a name as revoked, with exactly the given record.
func (h *host) awaitRecord(name, covers string) {
	h.t.Helper()
	patiently.UntilNil(h.t, fmt.Sprintf("%s to list %s as revoked, covering %q", h.name, name, covers), func() error {
		out, err := h.command("status", "-o", "json").Output()
		if err != nil {
			return fmt.Errorf("status: %w: %s", err, out)
		}
		var status struct{ Clients []clientStatus }
		must(h.t, json.Unmarshal(out, &status))
		if !slices.Contains(status.Clients, clientStatus{Name: name, Revoked: true, Covers: covers}) {
			return fmt.Errorf("the clients are %+v", status.Clients)
		}
		return nil
	})
}

// wantStoredRecord checks whether the state file has the fingerprint of a client's token.
func (h *host) wantStoredRecord(client string, want bool) {
	h.t.Helper()
	state, err := os.ReadFile(filepath.Join(h.dir, "state.json"))
	must(h.t, err)
	if got := strings.Contains(string(state), fingerprint(client)); got != want {
		h.t.Fatalf("the state file of %s has a record of %s: %v, want %v\n%s", h.name, client, got, want, state)
	}
}

// awaitStoredReason waits until the state file has a client's revocation with a reason.
func (h *host) awaitStoredReason(client, reason string) {
	h.t.Helper()
	type revocation struct{ Client, Reason string }
	patiently.UntilNil(h.t, fmt.Sprintf("%s to store the reason %q for %s", h.name, reason, client), func() error {
		text, err := os.ReadFile(filepath.Join(h.dir, "state.json"))
		if err != nil {
			return err
		}
		var state struct{ Revoked []revocation }
		must(h.t, json.Unmarshal(text, &state))
		if !slices.Contains(state.Revoked, revocation{client, reason}) {
			return fmt.Errorf("it has %+v", state.Revoked)
		}
		return nil
	})
}
