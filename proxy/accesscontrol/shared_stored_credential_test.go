package accesscontrol_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestAUserIsToldHowAStoredCredentialIsRenewed(t *testing.T) {
	t.Parallel()
	const expired = "e30.eyJleHAiOjF9.c" // {"exp":1}
	for token, code := range map[string]int{"revoked": http.StatusBadGateway, expired: http.StatusServiceUnavailable} {
		r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
			grant := &testdaemon.ClientOf(cfg, "carol").Grants[0]
			grant.Credential = usercred.Name(grant.Cluster, "carol")
			cfg.Credentials = append(cfg.Credentials, auth.CredentialConfig{Name: grant.Credential, TokenFile: r.File("own", token)})
		})
		r.Servers[0].RequireToken() // only the handler checks it
		r.Handle(testdaemon.Pods, fakeapi.Token("renewed", fakeapi.Text(200, "{}")))
		got := r.Do(http.MethodGet, testdaemon.Pods, "", "Authorization", "Bearer "+testdaemon.CarolToken)
		if got.Code != code || !strings.Contains(got.Body, "operator to run: kuberelay users add carol --cluster=") {
			t.Errorf("%s: %d %s", token, got.Code, got.Body)
		}
		r.Reload(func(*config.Configuration) { r.File("own", "renewed") })
		if got := r.Do(http.MethodGet, testdaemon.Pods, "", "Authorization", "Bearer "+testdaemon.CarolToken); got.Code != 200 {
			t.Errorf("right after the reload: %d %s", got.Code, got.Body)
		}
	}
}
