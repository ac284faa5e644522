package accesscontrol_test

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestCredentialsThatAreDueAreAnnounced(t *testing.T) {
	t.Parallel()
	end := time.Now().Add(10 * time.Hour).Truncate(time.Second).UTC()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		carol := testdaemon.ClientOf(cfg, "carol")
		name := usercred.Name(carol.Grants[0].Cluster, "carol")
		carol.Grants[0].Credential, carol.Match[0].Expires = name, end.Add(time.Hour)
		token := "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, end.Unix())) + ".c"
		cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: name, TokenFile: r.File("own", token)})
	})
	r.Servers[0].RequireToken()
	r.Handle(testdaemon.Pods, fakeapi.Text(200, "{}"))
	wantDue := func(want string) {
		t.Helper()
		var got []string
		for _, e := range r.Daemon.Status().Expiring {
			got = append(got, e.Client+":"+e.Kind)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("due: %q, want %q", got, want)
		}
	}
	wantWarning := func(h http.Header, advice string) {
		t.Helper()
		got := h.Get("Warning")
		if !strings.Contains(got, advice) || strings.Contains(got, end.Format(time.RFC3339)) != (advice != "") {
			t.Errorf("the warning is %q, want %q", got, advice)
		}
	}
	withCertificate := func(lifetime time.Duration, end time.Time) http.Header {
		t.Helper()
		alice := r.CA.Issue("alice", pki.Client(), pki.From(end.Add(-lifetime)), pki.Until(end))
		settings := &tls.Config{RootCAs: r.CA.Pool(), Certificates: []tls.Certificate{alice.TLS()}}
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: settings, DisableKeepAlives: true}}
		resp, err := client.Get("https://" + r.Daemon.Addr("tls").String() + testdaemon.Pods)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatal(resp, err)
		}
		defer resp.Body.Close()
		return resp.Header
	}
	wantWarning(withCertificate(24*time.Hour, time.Now().Add(time.Hour)), "")
	wantDue("")
	wantWarning(withCertificate(365*24*time.Hour, end), "get a new one") // older than its CA
	wantWarning(r.Do(http.MethodGet, testdaemon.Pods, "", "Authorization", "Bearer "+testdaemon.CarolToken).Header, "users add carol")
	wantDue("alice:certificate carol:stored carol:token")
	r.AwaitMetric(`kuberelay_client_credential_expiry_timestamp_seconds{client="alice",kind="certificate"}`, fmt.Sprint(float64(end.Unix())))
	r.Revoke("alice")
	r.Reload(func(*config.Configuration) { r.File("own", "renewed") })
	wantDue("carol:token")
	r.Reload(func(cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "carol").Match[0] = testdaemon.TokenMatch("new")
	})
	wantDue("")
}
