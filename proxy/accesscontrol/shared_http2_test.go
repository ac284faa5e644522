package accesscontrol_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/h2wire"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// overHTTP2 connects to the listener tls.
func overHTTP2(r *testdaemon.Shared, certificate ...tls.Certificate) *h2wire.Client {
	r.T.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(r.CA.PEM)
	conn, err := tls.Dial("tcp", r.Daemon.Addr("tls").String(), &tls.Config{RootCAs: roots, Certificates: certificate, NextProtos: []string{"h2"}})
	if err != nil {
		r.T.Fatal(err)
	}
	r.T.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	return h2wire.New(conn)
}

// fieldsOf are those of a request with a token.
func fieldsOf(token, path string, more ...string) []string {
	return append([]string{":path", path, "authorization", "Bearer " + token}, more...)
}

// openStream returns when a request is answered with 200.
func openStream(t *testing.T, c *h2wire.Client, fields ...string) uint32 {
	t.Helper()
	id := c.Ask(fields...)
	if c.Until(func() bool { return c.Of(id).Status != "" }); c.Of(id).Status != "200" {
		t.Fatalf("answer %+v", c.Answer(id))
	}
	return id
}

func wantAnswerOn(t *testing.T, c *h2wire.Client, id uint32, status string) {
	t.Helper()
	if got := c.Answer(id); got.Status != status || got.End != h2wire.Ended {
		t.Errorf("stream %d: %+v, want a complete %s", id, got, status)
	}
}

// wantWatchAfterGoAway fails unless the connection takes no more requests, and its watch goes on.
func wantWatchAfterGoAway(t *testing.T, c *h2wire.Client, id uint32, watched *fakeapi.Watch) {
	t.Helper()
	c.Until(func() bool { return len(c.GoAways) == 2 })
	watched.Send("ADDED", map[string]any{})
	if !c.Until(func() bool { return strings.Contains(c.Of(id).Body, "ADDED") }) {
		t.Errorf("watch %+v, GOAWAYs %v", c.Of(id), c.GoAways)
	}
}

const podsWatched = testdaemon.Pods + "?watch=true"

func TestHTTP2EachRequestHasItsOwnIdentityAndHost(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	c := overHTTP2(r)
	alice, bob := c.Ask(fieldsOf(testdaemon.AliceToken, testdaemon.Secrets, "x-mark", "alice")...), c.Ask(fieldsOf(testdaemon.BobToken, testdaemon.Pods, "x-mark", "bob")...)
	for name, id := range map[string]uint32{"alice": alice, "bob": bob} {
		wantAnswerOn(t, c, id, "200")
		if got := r.One(name).Header.Get("Impersonate-User"); got != name {
			t.Errorf("%s's request was sent as %q", name, got)
		}
	}
	wantAnswerOn(t, c, c.Ask(fieldsOf(testdaemon.BobToken, testdaemon.Secrets)...), "403")
	wantAnswerOn(t, c, c.Ask(":path", testdaemon.Pods), "401")

	c = overHTTP2(r, r.Certificate("alice"))
	wantAnswerOn(t, c, c.Ask(":path", testdaemon.Pods), "200")
	wantAnswerOn(t, c, c.Ask(":path", testdaemon.Pods, ":authority", "coalesced.example"), "421")

	c = overHTTP2(r, r.Certificate("alice")) // no scheme hides it
	wantAnswerOn(t, c, c.Ask(fieldsOf(testdaemon.BobToken, testdaemon.Pods, ":scheme", "http")...), "401")
}

func TestHTTP2RevocationLeavesOtherClientsStreams(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	watched := r.Servers[0].Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
	r.Handle("GET "+testdaemon.Secrets, fakeapi.Huge(1<<30))
	c := overHTTP2(r)
	bob, alice := openStream(t, c, fieldsOf(testdaemon.BobToken, podsWatched)...), openStream(t, c, fieldsOf(testdaemon.AliceToken, podsWatched)...)
	_ = c.WriteWindowUpdate(0, 1<<20)
	unread := openStream(t, c, fieldsOf(testdaemon.AliceToken, testdaemon.Secrets)...)
	c.Until(func() bool { return len(c.Of(unread).Body) == 1<<16-1 }) // its window
	r.Revoke("alice")
	if watch, list := c.Answer(alice).End, c.Answer(unread).End; watch == "" || list != "INTERNAL_ERROR" || len(c.GoAways) > 0 {
		t.Errorf("the watch ended with %q, the list with %q; GOAWAYs %v", watch, list, c.GoAways)
	}
	r.AwaitCut("revoked", map[string]int{"alice": 2})
	wantAnswerOn(t, c, c.Ask(fieldsOf(testdaemon.AliceToken, testdaemon.Pods)...), "401")
	wantAnswerOn(t, c, c.Ask(":path", testdaemon.Pods), "401")
	wantWatchAfterGoAway(t, c, bob, watched)
}

func TestHTTP2CertificateIsCheckedForEachRequest(t *testing.T) {
	t.Parallel()
	for name, withdraw := range map[string]func(*testdaemon.Shared, tls.Certificate){
		"a revocation list": func(r *testdaemon.Shared, c tls.Certificate) { publish(r, time.Hour, c) },
		"another authority": func(r *testdaemon.Shared, _ tls.Certificate) { r.File("clients.crt", string(fakeapi.NewCA(r.T).PEM)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1, withRevocationList)
			r.Servers[0].Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
			alice := r.Certificate("alice")
			c := overHTTP2(r, alice)
			id := openStream(t, c, ":path", podsWatched)
			withdraw(r, alice)
			c.Answer(id)
			wantAnswerOn(t, c, c.Ask(fieldsOf(testdaemon.AliceToken, testdaemon.Pods)...), "401")
		})
	}
}

func TestHTTP2AnswerThatBreaksOffIsReset(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) { testdaemon.EndingStreams(cfg) })
	begun := make(chan string, 1)
	begun <- "{"
	r.Servers[0].Watch(testdaemon.Pods, fakeapi.Chunks(begun))
	c := overHTTP2(r)
	streams := []uint32{openStream(t, c, fieldsOf(testdaemon.AliceToken, testdaemon.Pods)...), openStream(t, c, fieldsOf(testdaemon.AliceToken, podsWatched)...)}
	r.Servers[0].CutConnections()
	for _, id := range streams {
		if got := c.Answer(id); got.End != "INTERNAL_ERROR" {
			t.Errorf("stream %d: %+v", id, got)
		}
	}
	wantAnswerOn(t, c, c.Ask(fieldsOf(testdaemon.AliceToken, "/clusters/other/api")...), "200")
}

func TestHTTP2EarlyAnswerLeavesTheConnection(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Handle("POST "+testdaemon.Pods, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "0")
		w.WriteHeader(http.StatusRequestEntityTooLarge)
		_ = http.NewResponseController(w).Flush()
	}))
	c := overHTTP2(r)
	for token, status := range map[string]string{testdaemon.BobToken: "403", testdaemon.AliceToken: "413"} {
		id := c.Begin(fieldsOf(token, testdaemon.Pods, ":method", "POST", "content-length", "100000000")...)
		for range 8 {
			_ = c.WriteData(id, false, make([]byte, 16<<10))
		}
		wantAnswerOn(t, c, id, status)
	}
	r.AwaitInFlight(0)
	if wantAnswerOn(t, c, c.Ask(fieldsOf(testdaemon.BobToken, testdaemon.Pods)...), "200"); len(c.GoAways) > 0 {
		t.Errorf("GOAWAYs %v", c.GoAways)
	}
}

func TestHTTP2SwitchedOffByAReloadEndsNoWatch(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	watched := r.Servers[0].Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
	c := overHTTP2(r)
	id := openStream(t, c, fieldsOf(testdaemon.BobToken, podsWatched)...)
	r.Reload(func(cfg *config.Configuration) { cfg.Listeners[1].HTTP2 = false })
	wantAnswerOn(t, c, c.Ask(fieldsOf(testdaemon.BobToken, testdaemon.Pods)...), "200")
	wantWatchAfterGoAway(t, c, id, watched)
}

func TestHTTP2DrainLetsRequestsFinish(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	release := make(chan struct{})
	r.Servers[0].Watch(testdaemon.Pods, fakeapi.Until(release, fakeapi.Text(200, "fine")))
	c := overHTTP2(r)
	list, watching := c.Ask(fieldsOf(testdaemon.BobToken, testdaemon.Pods)...), openStream(t, c, fieldsOf(testdaemon.BobToken, podsWatched)...)
	var stopping sync.WaitGroup
	defer stopping.Wait()
	stopping.Go(func() { testdaemon.Stop(t, r.Daemon) })
	wantAnswerOn(t, c, watching, "200")
	c.Until(func() bool { return len(c.GoAways) > 0 })
	close(release)
	wantAnswerOn(t, c, list, "200")
}
