package releases

import (
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestHostsOfTwoReleasesShareDecisionsAndStateFiles(t *testing.T) {
	released := releasedProgram(t)
	current := currentProgram(t)
	t.Run("the release decides", func(t *testing.T) { shareDecisions(t, released, current) })
	t.Run("this build decides", func(t *testing.T) { shareDecisions(t, current, released) })
}

func shareDecisions(t *testing.T, deciding, other string) {
	// The clients are named after what happens to them.
	inTheEnd := map[string]int{
		"approved": http.StatusOK, "denied": http.StatusForbidden,
		"revoked": http.StatusUnauthorized, "lifted": http.StatusForbidden,
	}
	clients := slices.Sorted(maps.Keys(inTheEnd))
	api := fakeapi.New(t, fakeapi.Options{UID: "prod"})
	api.Handle(secrets, fakeapi.Text(http.StatusOK, "secrets"))
	decider := newHost(t, "decider", deciding)
	peer := newHost(t, "peer", other)
	decider.configure(api, peer, clients)
	peer.configure(api, decider, clients)
	decider.start()
	peer.start()

	requests := make(map[string]string)
	for _, client := range clients {
		requests[client] = peer.request(client)
		peer.awaitSecrets(client, http.StatusForbidden)
		decider.approve(requests[client])
		peer.awaitSecrets(client, http.StatusOK)
	}
	for _, client := range []string{"revoked", "lifted"} {
		decider.run("revoke", client)
		peer.awaitSecrets(client, http.StatusUnauthorized)
	}
	peer.run("revoke", "--lift", "lifted")
	peer.run("deny", requests["denied"])
	for client, code := range inTheEnd {
		decider.awaitSecrets(client, code)
		peer.awaitSecrets(client, code)
	}
	decider.stop()
	peer.stop()

	// Each host runs alone with the other's program, so the decisions can come only from its state file.
	decider.program = other
	peer.program = deciding
	for _, h := range []*host{decider, peer} {
		h.start()
		for client, code := range inTheEnd {
			h.awaitSecrets(client, code)
		}
		h.stop()
	}
}
