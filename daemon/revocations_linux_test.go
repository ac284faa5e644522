//go:build slow

package daemon_test

import (
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// team is a daemon with the people of dev, who may request everything, and those of leads, who
// have no grant. All have ID tokens, of an issuer that the matches name.
type team struct {
	*requesting
	issuer *fakeissuer.Issuer
}

func startApproving(t *testing.T, approvals int, approvers map[string][]string, edit ...func(*testdaemon.Shared, *config.Configuration)) team {
	t.Helper()
	issuer := fakeissuer.Start(t)
	return team{startRequesting(t, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Issuers = []identify.IssuerConfig{{Name: "corp", URL: issuer.URL, CAFile: r.File("issuer.crt", string(issuer.Authority())), Audience: fakeissuer.ClientID}}
		group := func(name string) identify.Match {
			return identify.Match{OIDC: &identify.OIDCMatch{Issuer: "corp", Claim: "groups", Value: name}}
		}
		g := everything(approvals)
		g.OnRequest.Approvers = approvers
		cfg.Clients = append(cfg.Clients,
			config.Client{Name: "leads", People: &identify.People{}, Match: []identify.Match{group("leads")}},
			config.Client{Name: "dev", People: &identify.People{Prefix: "corp:"}, Grants: []config.Grant{g}, Match: []identify.Match{group("dev")}})
		cfg.Listeners[0].Identify = append(cfg.Listeners[0].Identify, identify.OIDC)
		for _, e := range edit {
			e(r, cfg)
		}
	}), issuer}
}

// devCertificates lets the people of dev call with certificates, too.
func devCertificates(_ *testdaemon.Shared, cfg *config.Configuration) {
	dev := testdaemon.ClientOf(cfg, "dev")
	dev.Match = append(dev.Match, identify.Match{Certificate: &identify.CertificateMatch{Organization: "dev"}})
}

func (r team) token(subject string, groups ...string) string {
	return r.issuer.IDToken(map[string]any{"sub": subject, "groups": groups})
}

// asks has the owner of a token request everything.
func (r team) asks(token string) (request string) {
	r.T.Helper()
	state, reply := r.request(token, `{"reason":"ticket"}`)
	if reply.Code != 200 {
		r.T.Fatalf("the request is answered %d: %s", reply.Code, reply.Body)
	}
	return state.Request
}

// wantError fails unless an error has a text; "": there is no error.
func wantError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: error %v, want %q", what, err, want)
	}
}

// wantNowhere fails if a secret is in the log, the audit log, the state file or the status.
func (r team) wantNowhere(secret string, answers ...any) {
	r.T.Helper()
	var logged strings.Builder
	for _, e := range r.Logs.All() {
		fmt.Fprint(&logged, e.Message, e.ContextMap())
	}
	audit, _ := os.ReadFile(r.Path("audit"))
	state, _ := os.ReadFile(r.Path("state.json"))
	for where, text := range map[string]string{
		"log": logged.String(), "audit log": string(audit), "state file": string(state), "status": fmt.Sprint(r.Daemon.Status()), "answer": fmt.Sprint(answers...),
	} {
		if strings.Contains(text, secret[len(secret)-20:]) {
			r.T.Errorf("the secret is in the %s", where)
		}
	}
}

func TestALeakedTokenIsRevoked(t *testing.T) {
	t.Parallel()
	generated, _ := identify.NewToken()
	r := startApproving(t, 0, nil, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		alice := testdaemon.ClientOf(cfg, "alice")
		alice.Match = append(alice.Match, testdaemon.TokenMatch(generated))
	})
	idToken := r.token("ann", "dev")
	for _, c := range []struct{ typed, token, name string }{
		{generated, generated, "token:" + testdaemon.TokenMatch(generated).TokenSHA256[:8]},
		{"token:" + generated + "\r\n", generated, "token:"},
		{testdaemon.BobToken, testdaemon.BobToken, "token:"},
		{"Bearer " + idToken, idToken, "oidc:" + r.issuer.URL + "#ann"},
	} {
		status := func(token string) int {
			return r.Do("GET", accesscontrol.GrantsPath, "", "Authorization", "Bearer "+token).Code
		}
		done, err := r.operator.Revoke(t.Context(), c.typed, 0, "found "+c.token+" in a repository")
		if err != nil || !strings.HasPrefix(done.Client, c.name) || status(c.token) != 401 || status(testdaemon.AliceToken) != 200 {
			t.Errorf("%s: %+v, %v; then the token gets %d, and another %d", c.name, done, err, status(c.token), status(testdaemon.AliceToken))
		}
		r.wantNowhere(c.token, done)
		lifted, err := r.operator.Lift(t.Context(), c.typed)
		if err != nil || lifted.Client != done.Client || status(c.token) != 200 {
			t.Errorf("%s is lifted: %+v, %v", c.name, lifted, err)
		}
		r.wantNowhere(c.token, lifted)
	}
}

func TestASecretTypedAsANameIsNowhere(t *testing.T) {
	t.Parallel()
	r, ctx := startApproving(t, 0, nil), t.Context()
	unconfigured, _ := identify.NewToken()
	for _, secret := range []string{unconfigured, testdaemon.CarolToken, "9f86d081884c7d659a2feaa0c55ad015"} {
		var answers []any
		refused := func(_ any, err error) {
			t.Helper()
			if answers = append(answers, err); err == nil {
				t.Errorf("operation %d is not refused", len(answers))
			}
		}
		refused(r.operator.Drain(ctx, secret, secret))
		refused(r.operator.Undrain(ctx, "test", secret))
		refused(r.operator.Approve(ctx, secret, nil))
		refused(r.operator.Deny(ctx, secret, secret))
		refused(r.operator.Revoke(ctx, "dev/"+secret, 0, ""))
		if secret != testdaemon.CarolToken {
			refused(r.operator.Revoke(ctx, secret, 0, ""))
			refused(r.operator.Revoke(ctx, "token:"+secret, 0, ""))
		}
		_, err := r.operator.Lift(ctx, secret)
		answers = append(answers, err)
		r.wantNowhere(secret, answers...)
	}
	_, asName := r.request(testdaemon.BobToken, `{"policy":"`+testdaemon.CarolToken+`","reason":"x"}`)
	_, asReason := r.request(testdaemon.BobToken, `{"reason":"see `+testdaemon.CarolToken+`"}`)
	if asName.Code != 403 || asReason.Code != 200 {
		t.Errorf("requests for a grant are answered %d and %d", asName.Code, asReason.Code)
	}
	r.wantNowhere(testdaemon.CarolToken, asName.Body, asReason.Body)
}

func TestARevocationThatCanMatchNobodyFails(t *testing.T) {
	t.Parallel()
	r := startApproving(t, 0, nil, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		byMail := *testdaemon.ClientOf(cfg, "leads").Match[0].OIDC
		byMail.Value = "staff"
		cfg.Clients = append(cfg.Clients, config.Client{Name: "staff", People: &identify.People{Claim: "email"}, Match: []identify.Match{
			{OIDC: &byMail}, {Certificate: &identify.CertificateMatch{CommonName: "eve"}},
		}})
	})
	for name, want := range map[string]string{
		"token:00000000":                 "no client has this token",
		"Bearer anything":                "no client has this token",
		"uid:54321":                      "no client has this user ID",
		"oidc:https://other.example#ann": "no client has this issuer, only " + r.issuer.URL,
		"staff/ann":                      "have only these names: e-mail addresses, eve",
	} {
		var err error
		r.Await("a response of the user database in time", func() bool {
			_, err = r.operator.Revoke(t.Context(), name, 0, "")
			// If the lookup times out, a user ID is revoked to be safe.
			return err != nil || !strings.HasPrefix(name, "uid:") || r.Daemon.Unrevoke(name) != nil
		})
		wantError(t, name, err, "can match nobody on this host: ")
		wantError(t, name, err, want)
	}
	if n := r.Metric("kuberelay_revoked_clients"); n != 0 {
		t.Errorf("%d names are revoked", n)
	}
	for _, name := range []string{"staff/eve", "staff/ann@example.org", "dev/corp:ann"} {
		if done, err := r.operator.Revoke(t.Context(), name, 0, ""); err != nil || !done.Unseen {
			t.Errorf("%s, who may call later: %+v, %v", name, done, err)
		}
	}
}

// TestWhoeverIsRevokedCanNeitherApproveNorLift: the system's user daemon is the approver.
func TestWhoeverIsRevokedCanNeitherApproveNorLift(t *testing.T) {
	t.Parallel()
	u, err := user.Lookup("daemon")
	if err != nil {
		t.Fatal(err)
	}
	number, _ := strconv.ParseUint(u.Uid, 10, 32)
	uid := uint32(number)
	r := startApproving(t, 2, map[string][]string{"daemon": {"corp:7f3a"}, "eve": {}}, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clients = append(cfg.Clients, config.Client{Name: "robot", Match: []identify.Match{
			{UnixUser: "daemon"}, {OIDC: &identify.OIDCMatch{Issuer: "corp", Claims: &identify.ClaimValues{"sub": "9c41"}}},
		}})
	})
	approve := func(request string) error { return r.Daemon.ApproveBy(request, admin.Operator{UID: uid, Known: true}) }
	r.Revoke("carol")
	for _, name := range []string{"uid:" + u.Uid, "robot", "dev/corp:7f3a", "oidc:" + r.issuer.URL + "#7f3a", "oidc:" + r.issuer.URL + "#9c41", "leads/daemon"} {
		half := r.asks(r.token("ben", "dev"))
		wantError(t, "an approval before", approve(half), "")
		r.Revoke(name)
		refused := "are revoked as " + name
		wantError(t, "an approval", approve(r.asks(r.token("ann", "dev"))), refused)
		wantError(t, "a second approval by another", r.Daemon.ApproveAs(half, "eve"), "is now revoked as "+name)
		for what, o := range map[string]admin.RevokeOrder{
			"their own lift":       {Client: name, Lift: true, Users: []uint32{uid}},
			"another's lift":       {Client: "carol", Lift: true, Users: []uint32{uid}},
			"a lift with sudo":     {Client: name, Lift: true, Users: []uint32{0, uid}},
			"a shorter revocation": {Client: name, Until: time.Now().Add(time.Hour), Users: []uint32{uid}},
		} {
			wantError(t, what, r.Daemon.Order(o), refused)
		}
		wantError(t, "a revocation of another", r.Daemon.Order(admin.RevokeOrder{Client: "dave", Users: []uint32{uid}}), "")
		wantError(t, "a lift by root", r.Daemon.Order(admin.RevokeOrder{Client: name, Lift: true, Users: []uint32{0}}), "")
		wantError(t, "a lift afterwards", r.Daemon.Order(admin.RevokeOrder{Client: "dave", Lift: true, Users: []uint32{uid}}), "")
	}
}

// TestOnlyGivingRightsNeedsAnAuditEvent, while the audit log's disk is full.
func TestOnlyGivingRightsNeedsAnAuditEvent(t *testing.T) {
	t.Parallel()
	approvers := testdaemon.Approvers()
	approvers["client:leads"] = nil
	r, ctx := startApproving(t, 1, approvers), t.Context()
	r.approved("1h")
	r.AwaitEvent("RequestReceived", func(e testdaemon.Event) bool { return e.Annotations["kuberelay/operation"] == "approve" })
	lead, first, second := r.token("eve", "leads"), r.asks(r.token("ann", "dev")), r.asks(r.token("ben", "dev"))
	r.Revoke("carol")
	r.FillDisk()

	const refused = "nothing was changed, because permissions are granted only with an audit event"
	_, err := r.operator.Approve(ctx, first, nil)
	wantError(t, "an approval", err, refused)
	_, err = r.operator.Lift(ctx, "carol")
	wantError(t, "a lift", err, refused)
	_, err = r.operator.Revoke(ctx, "carol", time.Hour, "")
	wantError(t, "a shorter revocation", err, refused)
	r.wantDecision(lead, accesscontrol.Approval{Request: first}, 503, "audit")
	if s := r.Daemon.Status(); !s.Grants[1].Waits() || !revoked("carol", true)(s) {
		t.Errorf("something was given: %+v", s.Grants)
	}

	_, err = r.operator.Revoke(ctx, "dave", time.Hour, "")
	wantError(t, "a revocation", err, "")
	_, err = r.operator.Deny(ctx, first, "")
	wantError(t, "a denial", err, "")
	r.wantDecision(lead, accesscontrol.Approval{Request: second, Deny: true}, 200, second)
	if _, reply := r.request(testdaemon.BobToken, `{"end":true}`); reply.Code != 200 || len(r.Daemon.Status().Grants) > 0 {
		t.Errorf("giving a grant back: %d %s; left are %+v", reply.Code, reply.Body, r.Daemon.Status().Grants)
	}
}

func TestAnyCredentialOfAPersonEndsTheirGrants(t *testing.T) {
	t.Parallel()
	r := startApproving(t, 0, nil, devCertificates)
	certificate := r.Certificate("ann", "dev")
	ask := func(w *testdaemon.Wire) {
		t.Helper()
		w.Send(testdaemon.Lines("POST "+accesscontrol.GrantsPath+" HTTP/1.1\nHost: localhost\nContent-Length: 14") + `{"reason":"x"}`)
		if got := w.Receive("POST"); got.Code != 200 {
			t.Fatalf("%d %s", got.Code, got.Body)
		}
	}
	r.asks(r.token("ben", "dev"))
	serial := func() string {
		get(r.Shared, certificate, "ann")
		return r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool {
			return strings.HasPrefix(e.Annotations["kuberelay/auth-id"], "certificate:")
		}).Annotations["kuberelay/auth-id"]
	}
	for _, revoke := range []func() (name string){
		func() string { ask(r.Connect("tls", certificate)); return "oidc:" + r.issuer.URL + "#ann" }, // which she has never used
		func() string { r.asks(r.token("ann", "dev")); return serial() },
		func() string { r.asks(testdaemon.BobToken); return testdaemon.BobToken },
		func() string { ask(r.Connect("sock")); return fmt.Sprint("uid:", os.Getuid()) },
	} {
		name := revoke()
		if got := r.Daemon.Status().Grants; len(got) != 2 {
			t.Fatalf("before %s is revoked: %+v", name, got)
		}
		r.Revoke(name)
		if err := r.Daemon.Unrevoke(name); err != nil {
			t.Fatal(err)
		}
		if got := r.Daemon.Status().Grants; len(got) != 1 || got[0].Client != "dev/corp:ben" {
			t.Fatalf("after %s was revoked: %+v, want Ben's grant alone", name, got)
		}
	}
}
