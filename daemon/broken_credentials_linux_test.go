//go:build slow

package daemon_test

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// The phrases with which a client is told why its requests fail.
const (
	saysMissing  = "is missing, unreadable or invalid"
	saysExpired  = "has expired"
	saysFailed   = "could not be fetched"
	saysRejected = "the API server refuses"
)

// symptoms are what a client is told if its credential breaks before the start, and later. They are empty while
// the last good credential stays in use. Package auth tests for how long it does.
type symptoms struct{ atStart, later string }

var (
	unreadable = symptoms{saysMissing, ""}
	outdated   = symptoms{saysExpired, saysExpired}
	unfetched  = symptoms{saysFailed, saysFailed}
	rejected   = symptoms{saysRejected, saysRejected}

	// A failing file has unsafe permissions, and a hanging one is a named pipe.
	faultsOfFiles = map[string]symptoms{
		"missing": unreadable, "empty": unreadable, "malformed": unreadable, "expired": outdated,
		"rejected": rejected, "failing": unreadable, "hanging": unreadable,
	}
)

// brokenCredentials crosses the kinds of credential with their faults. For the kind caller, kuberelay holds nothing.
var brokenCredentials = map[string]map[string]symptoms{
	"token":            faultsOfFiles,
	"certificate":      faultsOfFiles,
	"kubeconfig":       faultsOfFiles,
	"kubeconfig-token": faultsOfFiles,
	"plugin": {
		"missing": {saysMissing, saysFailed}, "empty": unfetched, "malformed": unfetched, "expired": unfetched,
		"rejected": rejected, "failing": unfetched, "hanging": unfetched,
	},
	"account": {
		"missing": unfetched, "empty": unfetched, "malformed": unfetched, "expired": unfetched,
		"rejected": rejected, "failing": unfetched, "hanging": {}, // see [credentialHost.hangTokenRequest]
	},
}

func TestABrokenCredentialHarmsOnlyItsClient(t *testing.T) {
	t.Parallel()
	for _, moment := range []string{"at a start", "at a reload", "in between"} {
		t.Run(moment, func(t *testing.T) {
			t.Parallel()
			breakCredentials(t, moment)
		})
	}
}

func TestTheFailuresOfAnUnsharedCredentialStartAtZero(t *testing.T) {
	t.Parallel()
	h := newCredentialHost(t)
	u := h.add("token", "sound")
	h.start()
	if got := h.Metrics()[u.failuresSeries()]; got != "0" {
		t.Errorf("%s is %q, want 0", u.failuresSeries(), got)
	}
}

// breakCredentials runs the whole table in one daemon, with a client for each cell.
func breakCredentials(t *testing.T, moment string) {
	h := newCredentialHost(t)
	var victims, others []*credentialUser
	for _, kind := range slices.Sorted(maps.Keys(brokenCredentials)) {
		others = append(others, h.add(kind, "sound"))
		for fault := range brokenCredentials[kind] {
			victims = append(victims, h.add(kind, fault))
		}
	}
	leaver := h.add("token", "leaver")
	atStart := moment == "at a start"
	if !atStart {
		h.start()
		h.awaitServed(victims...)
	}
	for _, u := range victims {
		h.provide(u, u.fault)
	}
	switch moment {
	case "at a start":
		h.start()
	case "at a reload":
		h.remove(leaver)
		changed, err := h.Daemon.Reload(t.Context())
		if err != nil || !strings.Contains(strings.Join(changed, "\n"), "token-empty: the token is empty") {
			t.Fatalf("the reload reports %q, %v", changed, err)
		}
		h.wantCode(leaver, http.StatusUnauthorized)
	}
	// The last good credential may stay in use for only a minute, so these checks precede the slow ones.
	for _, u := range victims {
		if !atStart && brokenCredentials[u.kind][u.fault] == unreadable {
			h.Await(u.name+" has an error", func() bool { return h.credential(u).Error != "" })
			h.wantCode(u, http.StatusOK)
		}
	}
	for _, u := range victims {
		says := brokenCredentials[u.kind][u.fault].later
		if atStart {
			says = brokenCredentials[u.kind][u.fault].atStart
		}
		switch {
		case u.name == "account-hanging":
			h.hangTokenRequest(u)
		case says != "":
			h.awaitFailure(u, says)
		}
		if atStart && says != saysRejected && len(h.api.Requests(u.path())) > 0 {
			t.Errorf("a request of %s was sent without a usable credential", u.name)
		}
		for _, other := range others {
			h.wantCode(other, http.StatusOK)
		}
	}
	for _, u := range victims {
		h.provide(u, "")
	}
	h.release()
	h.awaitServed(victims...)
	for _, u := range h.users {
		h.Await(u.name+" has no error", func() bool { return h.get(u).Code == http.StatusOK && h.credential(u).Error == "" })
		for _, r := range h.api.Requests(u.path()) {
			if sent := r.User + r.Header.Get("Authorization"); sent != u.name && !strings.HasSuffix(sent, ".canary-"+u.name) {
				t.Errorf("a request of %s was sent with %q", u.name, sent)
			}
		}
	}
	if regexp.MustCompile(`credential-error":"([^"]|\\")*` + regexp.QuoteMeta(h.dir)).MatchString(h.audit()) {
		t.Error("the audit event of a request has a path")
	}
	if records := fmt.Sprint(h.Logs.All(), h.audit(), h.Daemon.Status()); strings.Contains(records, "canary") {
		t.Errorf("a secret was recorded: %s", records)
	}
}

// awaitFailure waits until a client's requests fail, and checks what the client and the operator learn.
func (h *credentialHost) awaitFailure(u *credentialUser, says string) {
	var got testdaemon.WireReply
	h.Await(u.name+" is told: "+says, func() bool {
		got = h.get(u)
		return strings.Contains(got.Body, says)
	})
	if !strings.Contains(got.Body, "ask kuberelay's operator") || strings.Contains(got.Body, h.dir) || strings.Contains(got.Body, "canary") {
		h.t.Errorf("%s is told: %s", u.name, got.Body)
	}
	if h.Logs.FilterLevelExact(zap.WarnLevel).FilterField(zap.String("credential", u.name)).Len() == 0 {
		h.t.Errorf("no warning names %s", u.name)
	}
	var metrics map[string]string
	h.Await("the failure is counted", func() bool {
		metrics = h.Metrics()
		return cmp.Or(metrics[u.failuresSeries()], "0") != "0"
	})
	if says == saysRejected {
		testdaemon.WantStatus(h.t, got, http.StatusBadGateway, "InternalError")
		return
	}
	testdaemon.WantStatus(h.t, got, http.StatusServiceUnavailable, "ServiceUnavailable")
	if metrics[`kuberelay_credential_unavailable{credential="`+u.name+`"}`] != "1" {
		h.t.Errorf("no metric names %s", u.name)
	}
	names := func(p admin.Problem) bool { return strings.HasPrefix(p.Cause, "credential "+u.name) }
	if !slices.ContainsFunc(h.Daemon.Status().Problems, names) {
		h.t.Errorf("no problem in the status names %s", u.name)
	}
	h.Await("the audit event has the details", func() bool {
		return strings.Contains(h.audit(), `"kuberelay/credential-error":"credential \"`+u.name+`\": `)
	})
}
