package accesscontrol_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// withRevocationList has the listener tls check a list that is current for an hour.
func withRevocationList(r *testdaemon.Shared, cfg *config.Configuration) {
	if _, err := os.Stat(r.Path("clients.crl")); err != nil {
		publish(r, time.Hour)
	}
	cfg.Listeners[1].TLS.ClientCRLFile = r.Path("clients.crl")
}

// publish writes the authority's next list.
func publish(r *testdaemon.Shared, current time.Duration, all ...tls.Certificate) {
	r.T.Helper()
	var revoked []*x509.Certificate
	for _, c := range all {
		revoked = append(revoked, c.Leaf)
	}
	r.File("clients.crl", string(r.CA.RevocationList(r.T, time.Now().Add(current), revoked...)))
}

const getPods = "GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost"

// askWith asks for pods on a new connection.
func askWith(r *testdaemon.Shared, certificate tls.Certificate) testdaemon.WireReply {
	r.T.Helper()
	w := r.Connect("tls", certificate)
	w.Send(testdaemon.Lines(getPods))
	return w.Receive("GET")
}

func TestSharedCertificateOfANewRevocationListEnds(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, withRevocationList)
	watched := r.Servers[0].Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
	lost, kept := r.Certificate("alice"), r.Certificate("alice")
	connection, answer := r.WatchWith(lost)
	_, other := r.WatchWith(kept)
	publish(r, time.Hour, lost)
	if _, err := io.Copy(io.Discard, answer.Body); err != nil {
		t.Errorf("the watch of the revoked certificate ended with %v", err)
	}
	r.AwaitCut("revoked", map[string]int{"alice": 1})
	connection.Send(testdaemon.Lines(getPods))
	for where, got := range map[string]testdaemon.WireReply{"the same connection": connection.Receive("GET"), "another connection": askWith(r, lost)} {
		if got.Code != 401 || !strings.Contains(got.Body, "the client certificate was revoked by its CA") {
			t.Errorf("on %s: answer %d %s", where, got.Code, got.Body)
		}
	}
	if got := askWith(r, kept); got.Code != 200 {
		t.Errorf("with the other certificate: answer %d %s", got.Code, got.Body)
	}
	watched.Send("ADDED", map[string]any{})
	if n, err := other.Body.Read(make([]byte, 1)); n == 0 {
		t.Errorf("the watch of the other certificate: %v", err)
	}
}

func TestSharedExpiredRevocationListRefusesNewRequests(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, withRevocationList)
	watched := r.Servers[0].Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
	alice := r.Certificate("alice")
	_, open := r.WatchWith(alice)
	publish(r, -time.Minute)
	var got testdaemon.WireReply
	r.Await("the expired list is in use", func() bool { got = askWith(r, alice); return got.Code != 200 })
	if got.Code != 401 || !strings.Contains(got.Body, "it is unknown whether the client certificate was revoked") || !strings.Contains(got.Body, "expired at") {
		t.Errorf("answer %d %s", got.Code, got.Body)
	}
	watched.Send("ADDED", map[string]any{})
	if n, err := open.Body.Read(make([]byte, 1)); n == 0 {
		t.Errorf("what was open: %v", err)
	}
	publish(r, time.Hour)
	r.Await("there is a current list again", func() bool { return askWith(r, alice).Code == 200 })
}
