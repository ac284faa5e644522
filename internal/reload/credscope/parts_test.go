package credscope

import (
	"errors"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/webhook"
)

func TestOnlyARunningPartMayHaveAnUnusableFile(t *testing.T) {
	match := identify.Match{OIDC: &identify.OIDCMatch{Issuer: "https://ci.test", CAFile: "/ca"}}
	running := &config.Configuration{
		Clusters: []config.Cluster{{Name: "prod"}}, Issuers: []identify.IssuerConfig{{Name: "corp"}},
		Clients: []config.Client{{Match: []identify.Match{{}, match}}}, Webhook: webhook.Config{URLFile: "/url"},
	}
	for _, entry := range []any{running.Clusters[0], running.Issuers[0], match.OIDC.Settings(nil), running.Webhook} {
		problem := &unavailable.PartError{Part: "it", Entry: entry, Err: errors.New("empty")}
		next := &config.Configuration{UnusableFiles: []error{problem, problem}}
		if err := CheckReload(running, next); err != nil || len(Problems(next)) != 2 {
			t.Errorf("%+v: %v, with the problems %q", entry, err, Problems(next))
		}
		if CheckReload(&config.Configuration{}, next) == nil || CheckStart(next) == nil {
			t.Errorf("%+v is accepted as a new entry, or by a start", entry)
		}
	}
}
