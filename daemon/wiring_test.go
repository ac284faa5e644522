package daemon_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/config"
	protocol "github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// The tests in the files named wiring_* show that the daemon passes each setting to the package that enforces it.
// test/wiring checks that they fail otherwise.

type sharedEdit = func(*testdaemon.Shared, *config.Configuration)

// withShared runs a test of a daemon with shared listeners, on the simulated clock.
func withShared(t *testing.T, edit sharedEdit, test func(*testing.T, *testdaemon.Shared)) {
	t.Helper()
	t.Parallel()
	testnet.Test(t, func(t *testing.T) { test(t, testdaemon.StartShared(t, 1, edit)) })
}

func unedited(*testdaemon.Shared, *config.Configuration) {}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantCode reads a path with a token and further headers, and checks the status code.
func wantCode(r *testdaemon.Shared, want int, token, path string, headers ...string) testdaemon.Reply {
	r.T.Helper()
	got := r.Do(http.MethodGet, path, "", append(headers, "Authorization", "Bearer "+token)...)
	if got.Code != want {
		r.T.Fatalf("GET %s with %q: %d %s %v, want %d", path, headers, got.Code, got.Body, got.Err, want)
	}
	return got
}

// oneRequest allows one request, and no other for the length of a test.
var oneRequest = limit.Config{RequestsPerSecond: 0.001, Burst: 1, MaxInFlight: 1, MaxWatches: 1, MaxUpgrades: 1}

func TestAClientHasItsRateLimits(t *testing.T) {
	withShared(t, func(_ *testdaemon.Shared, c *config.Configuration) {
		testdaemon.ClientOf(c, "alice").Limits = oneRequest
	}, func(_ *testing.T, r *testdaemon.Shared) {
		wantCode(r, http.StatusOK, testdaemon.AliceToken, testdaemon.Pods)
		wantCode(r, http.StatusTooManyRequests, testdaemon.AliceToken, testdaemon.Pods)
	})
}

func TestAClientImpersonatesOnlyWhomItMay(t *testing.T) {
	withShared(t, func(_ *testdaemon.Shared, c *config.Configuration) {
		testdaemon.ClientOf(c, "alice").AllowImpersonation = auth.AllowedImpersonation{Users: []string{"ann"}}
	}, func(_ *testing.T, r *testdaemon.Shared) {
		wantCode(r, http.StatusOK, testdaemon.AliceToken, testdaemon.Pods, "Impersonate-User", "ann")
		wantCode(r, http.StatusForbidden, testdaemon.AliceToken, testdaemon.Pods, "Impersonate-User", "ben")
	})
}

func TestAGrantHasItsPolicyCredentialAndUser(t *testing.T) {
	withShared(t, unedited, func(t *testing.T, r *testdaemon.Shared) {
		wantCode(r, http.StatusForbidden, testdaemon.BobToken, testdaemon.Secrets)
		wantCode(r, http.StatusOK, testdaemon.BobToken, testdaemon.Pods, testdaemon.MarkHeader, "bob")
		sent := r.One("bob").Header
		if sent.Get("Impersonate-User") != "bob" || sent.Get("Authorization") != "Bearer "+testdaemon.BrokerToken {
			t.Errorf("the API server got %v", sent)
		}
	})
}

func TestAListenerAcceptsOnlyItsMethods(t *testing.T) {
	withShared(t, func(_ *testdaemon.Shared, c *config.Configuration) {
		c.Listeners[1].Identify = []identify.Method{identify.Certificate}
	}, func(t *testing.T, r *testdaemon.Shared) {
		w := r.Connect("tls")
		w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken)))
		if got := w.Receive(http.MethodGet); got.Code != http.StatusUnauthorized || !strings.Contains(got.Body, "certificate") {
			t.Errorf("with a token: %d %s", got.Code, got.Body)
		}
	})
}

func TestEachPersonHasTheirNameAndTheClientsLimits(t *testing.T) {
	withShared(t, func(_ *testdaemon.Shared, c *config.Configuration) {
		c.Clients = append(c.Clients, config.Client{
			Name: "dev", People: &identify.People{}, Limits: oneRequest,
			Match:  []identify.Match{{Certificate: &identify.CertificateMatch{Organization: "dev"}}},
			Grants: []config.Grant{{Cluster: "test", Credential: "broker", Policy: "all", Impersonate: auth.Impersonation{User: "{person}"}}},
		})
	}, func(t *testing.T, r *testdaemon.Shared) {
		for _, name := range []string{"ann", "ben"} {
			w := r.Connect("tls", r.Certificate(name, "dev"))
			for _, want := range []int{http.StatusOK, http.StatusTooManyRequests} {
				w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": " + name))
				if got := w.Receive(http.MethodGet); got.Code != want {
					t.Fatalf("%s: %d %s, want %d", name, got.Code, got.Body, want)
				}
			}
			if got := r.One(name).Header.Get("Impersonate-User"); got != name {
				t.Errorf("%s is impersonated as %q", name, got)
			}
		}
	})
}

func TestAGrantListsItsNamespaces(t *testing.T) {
	withShared(t, func(_ *testdaemon.Shared, c *config.Configuration) {
		testdaemon.ClientOf(c, "bob").Grants[0].ListNamespaces = config.ListNamespacesAllowed
	}, func(t *testing.T, r *testdaemon.Shared) {
		wantCode(r, http.StatusOK, testdaemon.BobToken, "/api/v1/namespaces", testdaemon.MarkHeader, "list")
		if target := r.One("list").Target; !strings.Contains(target, "team-a") {
			t.Errorf("the API server got %s, want a selector for team-a", target)
		}
	})
}

func TestASessionThatCannotBeRecordedIsRefused(t *testing.T) {
	withShared(t, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Recording.Directory = r.Path("sessions")
		testdaemon.ClientOf(c, "alice").Grants[0].Record = true
	}, func(t *testing.T, r *testdaemon.Shared) {
		r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
		got := r.Ask(t, "GET "+testdaemon.PodExec+" HTTP/1.1\nHost: localhost\nSec-WebSocket-Protocol: unknown"+
			testdaemon.WebSocket+testdaemon.Bearer(testdaemon.AliceToken))
		if got.Code != http.StatusServiceUnavailable || !strings.Contains(got.Body, "record") {
			t.Errorf("%d %s", got.Code, got.Body)
		}
	})
}

func TestAListenerAcceptsItsHostNames(t *testing.T) {
	withShared(t, func(r *testdaemon.Shared, c *config.Configuration) {
		names := []string{"localhost", "advertised.test", "shared.test"}
		certificate := r.CA.Issue("host", pki.Server(names...))
		r.File("tls.crt", string(certificate.PEM))
		r.File("tls.key", string(certificate.KeyPEM))
		l := &c.Listeners[1]
		l.Hosts, l.AdvertiseURL, l.SharedName = []string{"listed.test"}, "https://advertised.test", "shared.test"
	}, func(t *testing.T, r *testdaemon.Shared) {
		for name, want := range map[string]int{
			"listed.test": http.StatusOK, "advertised.test": http.StatusOK, "shared.test": http.StatusOK,
			"other.test": http.StatusMisdirectedRequest,
		} {
			w := r.Connect("tls")
			w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: " + name + testdaemon.Bearer(testdaemon.AliceToken)))
			if got := w.Receive(http.MethodGet); got.Code != want {
				t.Errorf("%s: %d %s, want %d", name, got.Code, got.Body, want)
			}
		}
	})
}

func TestAListenerAdmitsGraphicalClients(t *testing.T) {
	withShared(t, func(_ *testdaemon.Shared, c *config.Configuration) {
		c.Listeners[0].GraphicalClients = true
	}, func(_ *testing.T, r *testdaemon.Shared) {
		wantCode(r, http.StatusOK, testdaemon.AliceToken, testdaemon.Pods, "Origin", "https://app.test", "Sec-Fetch-Site", "cross-site")
	})
}

// A reload may replace the CA after a request was authenticated, and before the request can be ended.
func TestAnAdmittedRequestsCertificateIsCheckedAgain(t *testing.T) {
	withShared(t, unedited, func(t *testing.T, r *testdaemon.Shared) {
		foreign := fakeapi.NewCA(t).Issue("alice", pki.Client()).TLS()
		leaf, err := x509.ParseCertificate(foreign.Certificate[0])
		succeed(t, err)
		if !r.Daemon.RechecksAsStale("tls", &http.Request{TLS: &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}}) {
			t.Error("a certificate that the listener's CA does not verify is not stale")
		}
		if r.Daemon.RechecksAsStale("tls", &http.Request{TLS: new(tls.ConnectionState)}) {
			t.Error("a request without a certificate is stale")
		}
	})
}

func TestAPassthroughListenerLimitsEachAddress(t *testing.T) {
	withShared(t, func(_ *testdaemon.Shared, c *config.Configuration) {
		raw := config.DefaultListener("raw", "127.0.0.1:0", "test")
		raw.Mode, raw.Filter, raw.MaxConnectionsPerAddress = config.Passthrough, filter.Config{}, 1
		c.Listeners = append(c.Listeners, raw)
	}, func(t *testing.T, r *testdaemon.Shared) {
		for i, allowed := range []bool{true, false} {
			c := tls.Client(testnet.Dial(t, r.Daemon.Addr("raw").String()), &tls.Config{RootCAs: r.Servers[0].CA.Pool(), ServerName: "kubernetes"})
			if err := c.Handshake(); (err == nil) != allowed {
				t.Errorf("connection %d: %v", i+1, err)
			}
		}
	})
}

func TestTheMetricsAddressHasOnlyMetrics(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		address := port.Reserve(t)
		r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, c *config.Configuration) { c.Admin.MetricsAddress = address })
		r.URL = "http://" + address
		wantCode(r, http.StatusOK, "", "/metrics")
		wantCode(r, http.StatusNotFound, "", "/api/v1/status")
	})
}

func TestAnExpiredTokenLosesItsWatch(t *testing.T) {
	withShared(t, func(_ *testdaemon.Shared, c *config.Configuration) {
		testdaemon.ClientOf(c, "alice").Match[0].Expires = time.Now().Add(10 * time.Second)
	}, func(_ *testing.T, r *testdaemon.Shared) {
		r.Servers[0].Watch(testdaemon.Pods, nil)
		r.Watch(testdaemon.AliceToken).WantEnd()
	})
}

func TestAnAccessRequestNeedsApprovalAndExpires(t *testing.T) {
	withShared(t, func(r *testdaemon.Shared, c *config.Configuration) {
		c.StateFile = r.Path("state")
		bob := testdaemon.ClientOf(c, "bob")
		bob.Grants = append(bob.Grants, config.Grant{
			Cluster: "test", Credential: "broker", Policy: "all",
			OnRequest: &config.OnRequest{MaxFor: time.Minute, Approvals: 1, Approvers: map[string][]string{"client:alice": {}}},
		})
	}, func(t *testing.T, r *testdaemon.Shared) {
		post := func(token, path, body string) []byte {
			t.Helper()
			got := r.Do(http.MethodPost, path, body, "Authorization", "Bearer "+token)
			if got.Code != http.StatusOK {
				t.Fatalf("POST %s: %d %s", path, got.Code, got.Body)
			}
			return []byte(got.Body)
		}
		wantCode(r, http.StatusForbidden, testdaemon.BobToken, testdaemon.Secrets)
		var asked accesscontrol.GrantState
		succeed(t, json.Unmarshal(post(testdaemon.BobToken, accesscontrol.GrantsPath, `{"reason":"ticket"}`), &asked))
		post(testdaemon.AliceToken, accesscontrol.ApprovalsPath, string(testdaemon.MustJSON(t, accesscontrol.Approval{Request: asked.Request})))
		wantCode(r, http.StatusOK, testdaemon.BobToken, testdaemon.Secrets)

		r.Servers[0].Watch(testdaemon.Secrets, nil)
		began := time.Now()
		watch, _ := r.Relay.Watch(t.Context(), testdaemon.Secrets+"?watch=1&timeoutSeconds=120", "Authorization", "Bearer "+testdaemon.BobToken)
		defer time.AfterFunc(2*time.Minute, r.Servers[0].Down).Stop()
		_, _ = io.Copy(io.Discard, watch.Body)
		if took := time.Since(began); took > time.Minute+time.Second {
			t.Errorf("the watch has lasted %v, want it to end with the grant", took)
		}
		time.Sleep(2 * time.Second)
		if !slices.ContainsFunc(r.Events(""), func(e testdaemon.Event) bool {
			return e.Annotations["kuberelay/grant-request"] == asked.Request && e.Verb == "ended"
		}) {
			t.Error("the audit log lacks the end of the grant")
		}
	})
}

func TestARestoredBackupRevokesButUndoesNoLift(t *testing.T) {
	withShared(t, func(r *testdaemon.Shared, c *config.Configuration) {
		c.StateFile = r.Path("state")
	}, func(t *testing.T, r *testdaemon.Shared) {
		succeed(t, r.Daemon.Unrevoke("bob"))
		r.File("state", `{"version": 1, "recorded": "1999-01-01T00:00:00Z", "revoked": [{"client": "alice"}, {"client": "bob"}]}`)
		time.Sleep(3 * time.Second)
		wantCode(r, http.StatusUnauthorized, testdaemon.AliceToken, testdaemon.Pods)
		wantCode(r, http.StatusOK, testdaemon.BobToken, testdaemon.Pods)
	})
}

func TestAMintedTokenLastsTenMinutesAndSurvivesARestart(t *testing.T) {
	testenv.NeedLinux(t, "the user ID to which a minted token is bound")
	t.Parallel()
	key := t.TempDir() + "/key"
	withKey := func(r *testdaemon.Shared, _ *config.Configuration) { r.Options.SigningKeyFile = key }
	w := testdaemon.StartShared(t, 1, withKey).Connect("sock")
	w.Send(testdaemon.Lines("POST " + accesscontrol.CredentialPath + " HTTP/1.1\nHost: localhost\nContent-Length: 0"))
	var minted accesscontrol.MintedToken
	succeed(t, json.Unmarshal([]byte(w.Receive(http.MethodPost).Body), &minted))
	if minted.Token == "" || minted.ExpirationTimestamp.After(time.Now().Add(10*time.Minute)) {
		t.Errorf("the token has %d bytes, and expires at %v", len(minted.Token), minted.ExpirationTimestamp)
	}
	wantCode(testdaemon.StartShared(t, 1, withKey), http.StatusOK, minted.Token, testdaemon.Pods)
}

func TestAUnixUserWhoseUIDChangesLosesAccess(t *testing.T) {
	testenv.NeedLinux(t, "getent")
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	succeed(t, os.WriteFile(dir+"/getent", []byte("#!/bin/sh\n[ $2 = ldap-ann ] && echo ldap-ann:x:$(cat "+dir+"/uid):1::/:/bin/sh || exit 2\n"), 0o755))
	succeed(t, os.WriteFile(dir+"/uid", []byte("20001"), 0o600))
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, c *config.Configuration) {
			testdaemon.ClientOf(c, "local").Match = []identify.Match{{UnixUser: "ldap-ann"}}
		})
		if !r.Daemon.KnowsUID(20001) {
			t.Fatal("the user is unknown at first")
		}
		succeed(t, os.WriteFile(dir+"/uid", []byte("20002"), 0o600))
		time.Sleep(31 * time.Second)
		if before, now := r.Daemon.KnowsUID(20001), r.Daemon.KnowsUID(20002); before || !now {
			t.Errorf("the previous uid is known: %t, the new one: %t", before, now)
		}
	})
}

func TestAnIssuerIsOfferedAndFetchedBeforeAnyLogin(t *testing.T) {
	t.Parallel()
	issuer := "https://" + port.Reserve(t)
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, c *config.Configuration) {
		c.Issuers = []identify.IssuerConfig{{Name: "corp", URL: issuer, Audience: "kuberelay"}}
		c.Listeners[1].Identify = append(c.Listeners[1].Identify, identify.OIDC)
		testdaemon.ClientOf(c, "bob").Match = []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: "corp", Claim: "sub", Value: "bob"}}}
	})
	w := r.Connect("tls")
	w.Send(testdaemon.Lines("GET " + protocol.LoginPath + " HTTP/1.1\nHost: localhost"))
	if got := w.Receive(http.MethodGet); got.Code != http.StatusOK || !strings.Contains(got.Body, issuer) {
		t.Errorf("%d %s", got.Code, got.Body)
	}
	testdaemon.AwaitStatus(t, r.Daemon, "the fetch has failed", func(s admin.Status) bool {
		return slices.ContainsFunc(s.Events, func(e admin.Event) bool { return e.Kind == admin.EventIssuer })
	})
}

func TestAClientsOwnIDTokenIsPassedOn(t *testing.T) {
	t.Parallel()
	issuer := fakeissuer.Start(t)
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, c *config.Configuration) {
		c.Issuers = []identify.IssuerConfig{{Name: "corp", URL: issuer.URL, Audience: "kuberelay", CAFile: r.File("issuer.crt", string(issuer.Authority()))}}
		c.Listeners[0].Identify = []identify.Method{identify.OIDC}
		c.Credentials = append(c.Credentials, auth.CredentialConfig{Name: "own", Caller: true})
		bob := testdaemon.ClientOf(c, "bob")
		bob.Match = []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: "corp", Claim: "sub", Value: "bob"}}}
		bob.Grants = []config.Grant{{Cluster: "test", Credential: "own", Policy: "all"}}
	})
	token := issuer.IDToken(map[string]any{"aud": "kuberelay", "sub": "bob"})
	r.Servers[0].RequireToken(testdaemon.Token, token)
	wantCode(r, http.StatusOK, token, testdaemon.Pods)
}
