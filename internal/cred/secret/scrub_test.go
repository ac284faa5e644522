package secret

import (
	"strings"
	"testing"
)

func TestSecretsOfAKnownFormAreScrubbed(t *testing.T) {
	token, key := "kuberelay_"+strings.Repeat("aB3-_", 8)+"xyz", strings.Repeat("aB3+/", 8)+"xyz="
	for text, want := range map[string]string{
		"no client " + token + "; there is bob":            "no client [redacted]; there is bob",
		`"team/kuberelay-m1.AAAA.BBBB"`:                    `"team/[redacted]"`,
		"Bearer eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln": "Bearer [redacted]",
		key:                                   "[redacted]",
		"the key " + key + " has leaked":      "the key [redacted] has leaked",
		"-----BEGIN EC PRIVATE KEY-----\nMHc": "[redacted]",
		"kuberelay_config_last_reload_success_timestamp_seconds": "",
		"oidc:https://login.example.org#CgNhbm4SBWxvY2Fs1234567": "",
		"token:3fa9c1d2": "",
	} {
		if want == "" {
			want = text
		}
		if got := Scrub(text); got != want {
			t.Errorf("Scrub(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestRefusedNamesThatLookGeneratedAreScrubbed(t *testing.T) {
	const hex, uuid = "9f86d081884c7d659a2feaa0c55ad015", "31ada4fd-adec-460c-809a-9e56ceb75269"
	for _, c := range []struct{ typed, text, want string }{
		{hex, `no client "` + hex + `"`, `no client "[redacted]"`},
		{uuid, "no request " + uuid + ".", "no request [redacted]"},
		{"token:" + hex, `"token:` + hex[:20] + `": want the form`, `"token:[redacted]": want the form`},
		{"abcdef.0123456789abcdef", "no abcdef.0123456789abcdef; only " + hex, "no [redacted]; only " + hex},
		{"github-actions-deploy-prod-2", "no github-actions-deploy-prod-2", "no github-actions-deploy-prod-2"},
		{"validatingwebhookconfigurations", "no validatingwebhookconfigurations", "no validatingwebhookconfigurations"},
	} {
		if got := ScrubTyped(c.text, c.typed); got != c.want {
			t.Errorf("%q after %q was typed, want %q", got, c.typed, c.want)
		}
	}
}

func TestEveryKeyOfAGossipKeyFileIsScrubbed(t *testing.T) {
	line := strings.Repeat("aB3+/", 8) + "xyz=\n"
	for n := range 4 {
		if got := Scrub(strings.Repeat(line, n)); got != strings.Repeat(Redacted+"\n", n) {
			t.Errorf("%d keys: %q", n, got)
		}
	}
}
