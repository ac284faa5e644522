package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// tokenFor returns an unsigned JWT with a lifetime.
func tokenFor(lifetime time.Duration) string {
	return "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, time.Now().Add(lifetime).Unix())) + ".e30"
}

// checkExpiryAlerts checks that the alerts fire for what has 29 days left, and not for tokens of
// one hour that are renewed. It then replaces the token file twice.
func checkExpiryAlerts(ctx context.Context, prom *server, r *relay) error {
	firing := func(alert, labels string) string {
		return fmt.Sprintf(`ALERTS{alertstate="firing", instance=%q, alertname=~"Kuberelay%s", %s}`, r.admin, alert, labels)
	}
	for _, step := range []struct {
		token time.Duration // the lifetime of a new token; zero keeps the file
		want  string
	}{
		{0, firing("CertificateExpiresSoon", `kind="listener"`)},
		{0, firing("CertificateExpiresSoon", `kind="relay"`)},
		{0, firing("CredentialExpiresSoon", `credential="file"`)},
		{0, `ALERTS{alertstate="firing", alertname="KuberelayClientCredentialExpiresSoon", kind="token"}`},
		{0, "absent(" + firing("CredentialExpire.*", `credential=~"plugin|hourly"`) + ")"},
		{365 * 24 * time.Hour, "absent(" + firing("CredentialExpire.*", `credential="file"`) + ")"},
		{50 * time.Second, firing("CredentialExpired", `credential="file"`)},
	} {
		if step.token > 0 {
			if err := os.WriteFile(filepath.Join(filepath.Dir(r.config), "token"), []byte(tokenFor(step.token)), 0o600); err != nil {
				return err
			}
		}
		if err := prom.await(ctx, step.want); err != nil {
			return err
		}
	}
	fmt.Println("The expiry alerts fired 29 days ahead, ended with a renewal, and were silent for tokens of one hour")
	return nil
}
