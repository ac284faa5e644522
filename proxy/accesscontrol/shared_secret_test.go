package accesscontrol_test

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap/zapcore"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedNoSecretIsShown sends secrets of every kind through everything that
// can go wrong, with the log at its wordiest, and looks for them in all that
// kuberelay says: log, access log, audit log, metrics, status and answers.
func TestSharedNoSecretIsShown(t *testing.T) {
	t.Parallel()
	const (
		cookie    = "canary-cookie"
		query     = "canary-query"
		tail      = "canary-tail"
		password  = "canary-password"
		proxyAuth = "canary-proxy-authorization"
		unknown   = "canary-unknown-token"
		body      = "canary-body"
		switching = "HTTP/1.1 101 "
	)
	secrets := []string{
		testdaemon.Token, testdaemon.BrokerToken, testdaemon.OtherToken, testdaemon.AliceToken, testdaemon.BobToken, testdaemon.CarolToken, testdaemon.DaveToken, pluginCanary, cookie, query, tail, password, proxyAuth, unknown, body,
		base64.StdEncoding.EncodeToString([]byte("bob:" + password)),
	}
	for _, token := range []string{testdaemon.AliceToken, testdaemon.BobToken, testdaemon.CarolToken, unknown} {
		secrets = append(secrets, base64.RawURLEncoding.EncodeToString([]byte(token)), testdaemon.TokenMatch(token).TokenSHA256)
	}
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		with(cfg, "carol", plugin(r, "failing", "echo "+pluginCanary+"; exit 3", 0))
		with(cfg, "dave", plugin(r, "babbling", "echo '{\"token\":\""+pluginCanary+"\"}'", 0))
		cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = 10 * time.Millisecond
	})
	var said strings.Builder
	answers := 0
	ask := func(listener, target, headers string) {
		for _, method := range []string{"GET", "POST"} {
			text := method + " " + target + " HTTP/1.1\nHost: localhost\nConnection: close\nCookie: session=" + cookie + "\nProxy-Authorization: Basic " + proxyAuth + headers
			w := r.Connect(listener)
			if method == "POST" {
				w.Send(testdaemon.Lines(fmt.Sprintf("%s\nContent-Length: %d", text, len(body))) + body)
			} else {
				w.Send(testdaemon.Lines(text))
			}
			if start, err := w.In.Peek(len(switching)); err == nil && string(start) == switching {
				w.Conn.Close() // a tunnel, of which the fake has made the head
				continue
			}
			raw, err := io.ReadAll(w.In)
			if err != nil && len(raw) == 0 {
				continue // the answer was lost with the connection's reset
			}
			answers++
			said.Write(raw)
			w.Conn.Close()
		}
	}
	senders := map[string]string{
		"alice": testdaemon.Bearer(testdaemon.AliceToken), "bob": testdaemon.Bearer(testdaemon.BobToken), "carol": testdaemon.Bearer(testdaemon.CarolToken), "dave": testdaemon.Bearer(testdaemon.DaveToken), "nobody": testdaemon.Bearer(unknown),
		"two": testdaemon.Bearer(testdaemon.AliceToken) + testdaemon.Bearer(testdaemon.BobToken), "basic": "\nAuthorization: Basic " + base64.StdEncoding.EncodeToString([]byte("bob:"+password)),
		"protocol": "\nSec-WebSocket-Protocol: v5.channel.k8s.io, " + webSocketBearer(testdaemon.AliceToken) + testdaemon.WebSocket,
		"alone":    "\nSec-WebSocket-Protocol: " + webSocketBearer(unknown) + testdaemon.WebSocket,
		"origin":   testdaemon.Bearer(testdaemon.AliceToken) + "\nOrigin: https://evil.example",
		"as":       testdaemon.Bearer(testdaemon.AliceToken) + "\nImpersonate-User: root",
	}
	faults := map[string]http.Handler{
		testdaemon.Pods + "/fine": fakeapi.Text(200, "fine"), testdaemon.Pods + "/rst": fakeapi.RST(), testdaemon.Pods + "/hangup": fakeapi.Hangup(),
		testdaemon.Pods + "/malformed": testdaemon.Verbatim("HTTP/1.1 200 OK\r\nSet-Cookie\r\n\r\n"), testdaemon.Pods + "/unavailable": fakeapi.Text(503, "x"),
		testdaemon.Pods + "/unauthorized": fakeapi.Unauthorized(), testdaemon.Pods + "/down": fakeapi.ShuttingDown503(), testdaemon.Pods + "/astray": fakeapi.Respond(302, "", "Location", "//evil.example/"),
		testdaemon.PodExec: fakeapi.Upgrade(""), testdaemon.Pods + "/p/attach": fakeapi.Text(200, "no"), testdaemon.Pods + "/p/proxy/login": fakeapi.Text(200, "fine"),
	}
	for path, fault := range faults {
		r.Handle("GET "+path, fault)
		r.Handle("POST "+path, fault)
		for _, sender := range senders {
			ask("proxy", path+"?token="+query+"&X-Amz-Signature="+query, sender)
		}
	}
	for _, sender := range senders {
		ask("proxy", testdaemon.Pods+"/p/proxy/login?user="+tail+"&x="+tail, sender)
		ask("proxy", "/api/v1/nodes/n/proxy/run?cmd="+tail, sender)
		ask("proxy", testdaemon.Pods+"/p/proxy/../x?user="+tail, sender)
		ask("proxy", "http://bob:"+password+"@localhost"+testdaemon.Pods+"?access_token="+query, sender)
		ask("proxy", "http://bob:"+password+"@evil.example"+testdaemon.Pods+"?token="+query, sender)
		ask("proxy", testdaemon.Pods+"/../x?token="+query, sender)
		ask("proxy", testdaemon.Pods+"?watch=1&limit=x&token="+query, sender)
		ask("tls", testdaemon.Pods+"?token="+query, sender)
		ask("sock", testdaemon.Pods+"?token="+query, sender)
		ask("sock", "/kuberelay/v1/credential?token="+query, sender)
	}
	r.Servers[0].SetCertificate(fakeapi.WrongName)
	r.Servers[0].CutConnections()
	for _, sender := range senders {
		ask("proxy", testdaemon.Pods+"/fine?token="+query, sender)
		ask("proxy", testdaemon.PodExec+"?token="+query, sender)
	}
	r.Servers[0].Down()
	ask("proxy", testdaemon.Pods+"/fine?token="+query, senders["alice"])
	r.File("broker", "")
	if _, err := r.Daemon.Revoke("alice", time.Time{}, "why"); err != nil {
		t.Error(err)
	}
	ask("proxy", testdaemon.Pods+"/fine?token="+query, senders["alice"])
	r.Loads(func() (*config.Configuration, error) { return nil, fmt.Errorf("line 3: no") })
	if _, err := r.Daemon.Reload(t.Context()); err == nil {
		t.Error("a bad reload passed")
	}
	wantNowhere(r, secrets, said.String())
	if answers < 400 {
		t.Errorf("only %d answers were looked at", answers)
	}
}

// wantNowhere looks for secrets in all that the daemon has said.
func wantNowhere(r *testdaemon.Shared, secrets []string, answers string) {
	r.T.Helper()
	find(r.T, "answer", answers, secrets)
	admin := "http://" + r.Daemon.AdminAddr().String()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, page := range []string{"/metrics", "/api/v1/status", "/healthz", "/readyz", "/"} {
		resp, err := client.Get(admin + page)
		if err != nil {
			r.T.Fatal(err)
		}
		find(r.T, "admin "+page, testdaemon.ReadAll(r.T, resp), secrets)
	}
	encoder := zapcore.NewJSONEncoder(zapcore.EncoderConfig{MessageKey: "msg", LevelKey: "level", NameKey: "logger", EncodeLevel: zapcore.LowercaseLevelEncoder, EncodeDuration: zapcore.StringDurationEncoder})
	logged := map[string]int{}
	for _, entry := range r.Logs.All() {
		line, err := encoder.EncodeEntry(entry.Entry, entry.Context)
		if err != nil {
			r.T.Fatal(err)
		}
		logged[entry.Message]++
		find(r.T, "log", line.String(), secrets)
	}
	events, err := os.ReadFile(r.Path("audit"))
	if err != nil {
		r.T.Fatal(err)
	}
	find(r.T, "audit log", string(events), secrets)
	find(r.T, "status", string(testdaemon.MustJSON(r.T, r.Daemon.Status())), secrets)
	find(r.T, "daemon", fmt.Sprintf("%v %+v", r.Daemon.Ready(), r.Daemon.Status()), secrets)
	if logged["request"] < 50 || logged["request refused"] < 50 || strings.Count(string(events), "\n") < 300 {
		r.T.Errorf("too little was looked at: %v, and %d events", logged, strings.Count(string(events), "\n"))
	}
}
