package config

import (
	"regexp"
	"testing"
)

func TestAdvertiseURLIsChecked(t *testing.T) {
	const team, local, single = "  hosts: [kube.example.org]\n", "{name: local, ", "{name: me, "
	for _, c := range []struct{ name, at, url, want string }{
		{"one that the certificate covers", team, "https://kube.example.org:8443", ""},
		{"another name", team, "https://bastion-2.example.org", "the certificate in tls.crt is for kube.example.org, not for bastion-2.example.org: advertise one of its names"},
		{"an address", team, "https://10.1.0.1:8443", "the certificate in tls.crt is for kube.example.org, not for 10.1.0.1"},
		{"http", team, "http://kube.example.org", "does not begin with https://.*: want https://HOST"},
		{"a path", team, "https://kube.example.org/clusters/prod", "has a path.*: want https://HOST"},
		{"a user", team, "https://me:secret@kube.example.org", "has a user.*: want https://HOST"},
		{"a listener without TLS", local, "https://localhost", "needs tls"},
		{"a single listener", single, "https://localhost", "applies only to shared listeners.*: remove it"},
	} {
		t.Run(c.name, func(t *testing.T) {
			field := `advertiseURL: "` + c.url + `", `
			if c.at == team {
				field = "  advertiseURL: " + c.url + "\n"
			}
			want := `^config.yaml:\d+: listeners\[\d\].advertiseURL: ` + c.want + `[^\n]*$`
			if c.want == "" {
				want = "^$"
			}
			if got := problemsOf(t, nil, replace(t, c.at, c.at+field)); !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("got %q, want %s", got, want)
			}
		})
	}
}
