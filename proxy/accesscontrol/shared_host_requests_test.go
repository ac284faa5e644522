package accesscontrol_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// chromium is what Chromium 156 sends with a WebSocket besides the handshake,
// over TLS as over plain HTTP: nothing of Sec-Fetch.
const chromium = "\nPragma: no-cache\nCache-Control: no-cache" +
	"\nUser-Agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/156.0.0.0 Safari/537.36" +
	"\nAccept-Encoding: gzip, deflate, br, zstd\nAccept-Language: en-US,en;q=0.9" +
	"\nSec-WebSocket-Extensions: permessage-deflate; client_max_window_bits\nSec-WebSocket-Protocol: v4.channel.k8s.io"

// TestSharedKeepsBrowsersOut sends what a page of another site, or one whose
// name was rebound to this machine, makes a browser send.
func TestSharedKeepsBrowsersOut(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(""))
	for name, c := range map[string]struct {
		target, headers string
		code            int
	}{
		"rebound host":              {testdaemon.Pods, "\nHost: evil.example", 421},
		"rebound host with a port":  {testdaemon.Pods, "\nHost: evil.example:8001", 421},
		"a host that begins alike":  {testdaemon.Pods, "\nHost: localhost.evil.example", 421},
		"a host that ends alike":    {testdaemon.Pods, "\nHost: evil-localhost", 421},
		"a user before the host":    {testdaemon.Pods, "\nHost: localhost@evil.example", 400},
		"another address":           {testdaemon.Pods, "\nHost: 10.0.0.1", 421},
		"all addresses":             {testdaemon.Pods, "\nHost: 0.0.0.0", 421},
		"an address as a number":    {testdaemon.Pods, "\nHost: 2130706433", 421},
		"a port that is a name":     {testdaemon.Pods, "\nHost: localhost:evil", 421},
		"no host":                   {testdaemon.Pods, "\nHost:", 421},
		"an absolute target":        {"http://evil.example" + testdaemon.Pods, "\nHost: localhost", 421},
		"an absolute https target":  {"https://evil.example" + testdaemon.Pods, "\nHost: localhost", 421},
		"an absolute one with user": {"http://localhost@evil.example" + testdaemon.Pods, "\nHost: localhost", 421},
		"the forwarded host":        {testdaemon.Pods, "\nHost: evil.example\nX-Forwarded-Host: localhost\nForwarded: host=localhost", 421},
		"an origin":                 {testdaemon.Pods, "\nHost: localhost\nOrigin: https://evil.example", 403},
		"its own origin":            {testdaemon.Pods, "\nHost: localhost\nOrigin: http://localhost", 403},
		"the origin null":           {testdaemon.Pods, "\nHost: localhost\nOrigin: null", 403},
		"an empty origin":           {testdaemon.Pods, "\nHost: localhost\nOrigin:", 403},
		"an origin in lower case":   {testdaemon.Pods, "\nHost: localhost\norigin: https://evil.example", 403},
		"cross-site":                {testdaemon.Pods, "\nHost: localhost\nSec-Fetch-Site: cross-site", 403},
		"same-site":                 {testdaemon.Pods, "\nHost: localhost\nSec-Fetch-Site: same-site", 403},
		"same-origin":               {testdaemon.Pods, "\nHost: localhost\nSec-Fetch-Site: same-origin", 403},
		"a word of the future":      {testdaemon.Pods, "\nHost: localhost\nSec-Fetch-Site: later", 403},
		"a websocket":               {testdaemon.PodExec, "\nHost: localhost\nOrigin: https://evil.example" + testdaemon.WebSocket, 403},
		"a websocket of its own":    {testdaemon.PodExec, "\nHost: localhost\nOrigin: http://localhost" + testdaemon.WebSocket + chromium, 403},
		"a rebound websocket":       {testdaemon.PodExec, "\nHost: evil.example" + testdaemon.WebSocket, 421},
	} {
		mark := strings.ReplaceAll(name, " ", "-")
		for _, method := range []string{"GET", "POST", "OPTIONS"} {
			got := r.Ask(t, method+" "+c.target+" HTTP/1.1\nConnection: close\n"+testdaemon.MarkHeader+": "+mark+testdaemon.Bearer(testdaemon.AliceToken)+c.headers)
			if got.Code != c.code {
				t.Errorf("%s %s: answer %d %s, want %d", method, name, got.Code, got.Body, c.code)
			}
			for field := range got.Header {
				if strings.HasPrefix(field, "Access-Control-") {
					t.Errorf("%s %s: %s: %v", method, name, field, got.Header[field])
				}
			}
		}
		if arrived := r.Arrived(mark); len(arrived) != 0 {
			t.Errorf("%s: arrived: %+v", name, arrived)
		}
	}
}

// TestSharedAnswersToItsOwnNames holds who gets in.
func TestSharedAnswersToItsOwnNames(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners[1].Hosts = []string{"relay.example.org"}
	})
	port := r.URL[strings.LastIndexByte(r.URL, ':'):]
	for host, code := range map[string]int{"localhost": 200, "LOCALHOST" + port: 200, "127.0.0.1": 200, "[::1]": 200, "localhost.": 200, "127.0.0.1:1": 200, "relay.example.org": 421} {
		if got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: "+host+"\nSec-Fetch-Site: none"+testdaemon.Bearer(testdaemon.AliceToken)); got.Code != code {
			t.Errorf("%s: answer %d %s, want %d", host, got.Code, got.Body, code)
		}
	}
	for host, code := range map[string]int{"relay.example.org": 200, "Relay.Example.Org.:8443": 200, "localhost": 421, "127.0.0.1": 200, "evil.example": 421} {
		w := r.Connect("tls")
		w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: " + host + testdaemon.Bearer(testdaemon.AliceToken)))
		if got := w.Receive("GET"); got.Code != code {
			t.Errorf("over TLS, %s: answer %d %s, want %d", host, got.Code, got.Body, code)
		}
	}
}

// TestSharedPipelinedRequestsAreIdentifiedSeparately sends several clients' requests
// over one connection at once.
func TestSharedPipelinedRequestsAreIdentifiedSeparately(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	w := r.Connect("proxy")
	var all strings.Builder
	for _, token := range []string{testdaemon.AliceToken, testdaemon.BobToken, testdaemon.AliceToken, "wrong"} {
		all.WriteString(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": piped" + testdaemon.Bearer(token)))
	}
	w.Send(all.String())
	for i, code := range []int{200, 200, 200, 401} {
		resp, err := http.ReadResponse(w.In, nil)
		if err != nil {
			t.Fatal(err)
		}
		testdaemon.ReadAll(t, resp)
		if resp.StatusCode != code {
			t.Errorf("answer %d: %d, want %d", i, resp.StatusCode, code)
		}
	}
	arrived := r.Arrived("piped")
	if len(arrived) != 3 {
		t.Fatalf("%d requests arrived, want 3", len(arrived))
	}
	for i, who := range []http.Header{asAlice(), asBob(), asAlice()} {
		checkArrived(t, arrived[i], who)
	}
}

// TestSharedOptionsAsteriskIsCheckedAndAudited: OPTIONS * passes the gates and is on
// record like any other request, and is not net/http's to answer.
func TestSharedOptionsAsteriskIsCheckedAndAudited(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	got := r.Ask(t, "OPTIONS * HTTP/1.1\nHost: evil.example\nOrigin: https://evil.example")
	if got.Code == 200 || len(r.RequestEvents()) == 0 {
		t.Errorf("answer %d, %d events", got.Code, len(r.RequestEvents()))
	}
}

// TestSharedEverySecFetchSiteFieldIsChecked refuses a request when one of several
// Sec-Fetch-Site fields does.
func TestSharedEverySecFetchSiteFieldIsChecked(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	if got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost\nSec-Fetch-Site: none\nSec-Fetch-Site: cross-site"+testdaemon.Bearer(testdaemon.AliceToken)); got.Code != 403 {
		t.Errorf("answer %d", got.Code)
	}
}

// TestSharedUnidentifiedClientsLoseTheirConnection closes the connection after a 401, so that
// strangers hold none.
func TestSharedUnidentifiedClientsLoseTheirConnection(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	w := r.Connect("proxy")
	w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost"))
	if got := w.Receive("GET"); got.Code != 401 {
		t.Fatal(got.Code)
	}
	w.Rest() // fails when it stays open
}
