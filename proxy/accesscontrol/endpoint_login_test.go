package accesscontrol_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestOnlyAListenerForIDTokensSaysWhereToLogIn(t *testing.T) {
	t.Parallel()
	issuer := fakeissuer.Start(t)
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Issuers = []identify.IssuerConfig{{Name: "corp", URL: issuer.URL, Audience: "kuberelay", CAFile: r.File("issuer.crt", string(issuer.Authority()))}}
		cfg.Clients = append(cfg.Clients, config.Client{Name: "ann", Match: []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: "corp", Value: "ann"}}}})
		l := &cfg.Listeners[slices.IndexFunc(cfg.Listeners, func(l config.Listener) bool { return l.Name == "tls" })]
		l.Identify = append(l.Identify, identify.OIDC)
	})
	for name, c := range map[string]struct {
		listener, path, fields string
		code                   int
		body                   string
	}{
		"anybody is told the issuer":  {"tls", hosts.LoginPath, "", 200, `{"logins":[{"issuer":"` + issuer.URL + `","clientID":"kuberelay"`},
		"another listener is silent":  {"proxy", hosts.LoginPath, "", 401, ""},
		"nobody is told the clusters": {"tls", hosts.ClustersPath, "", 401, ""},
		"bob is told only his own":    {"tls", hosts.ClustersPath, testdaemon.Bearer(testdaemon.BobToken), 200, `{"clusters":[{"name":"test"}]}`},
		"alice is warned of a prefix": {"tls", hosts.ClustersPath, testdaemon.Bearer(testdaemon.AliceToken), 200, `{"name":"other","prefixed":true,"unsafe":true}`},
	} {
		w := r.Connect(c.listener)
		w.Send(testdaemon.Lines("GET " + c.path + " HTTP/1.1\nHost: localhost" + c.fields))
		if got := w.Receive("GET"); got.Code != c.code || !strings.Contains(got.Body, c.body) {
			t.Errorf("%s: got %d %s, want %d and %q", name, got.Code, got.Body, c.code, c.body)
		}
	}
}
