package config

import (
	"fmt"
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

func TestTheFieldsForALoadBalancerAreChecked(t *testing.T) {
	const tls = "mode: shared, identify: [bearer], tls: {certFile: /c, keyFile: /k}, "
	for listeners, want := range map[string]string{
		`{name: a, address: ":1", ` + tls + `sharedName: k8s, proxyProtocol: {from: [10.0.0.0/8]}}, {name: b, address: ":2", ` + tls + `sharedName: k8s}`: "^<nil>$",
		`{name: a, address: ":1", ` + tls + `sharedName: "k8s:443"}, {name: b, address: ":2", ` + tls + `sharedName: "k8s:443"}`:                          `listeners\[1\].sharedName: .* already leads to listeners\[0\]`,
		`{name: a, address: ":1", ` + tls + `sharedName: "https://k8s"}`:                                                                                  "sharedName: .*want a DNS name",
		`{name: a, address: "127.0.0.1:1", mode: single, cluster: prod, sharedName: k8s}`:                                                                 "sharedName: applies only to shared listeners with tls",
		`{name: a, address: ":1", ` + tls + `proxyProtocol: {}}`:                                                                                          "proxyProtocol.from: is missing",
		`{name: a, address: ":1", ` + tls + `proxyProtocol: {from: [10.0.0.1]}}`:                                                                          `proxyProtocol.from\[0\]: .*want a network`,
		`{name: a, address: "unix:///s", ` + tls + `proxyProtocol: {from: [10.0.0.0/8]}}`:                                                                 "proxyProtocol: applies only to TCP",
		`{name: a, address: "127.0.0.1:1", mode: shared, identify: [uid], proxyProtocol: {from: [127.0.0.1/32]}}`:                                         "proxyProtocol: .*the load balancer's uid",
	} {
		_, err := Parse([]byte(`{apiVersion: kuberelay/v1alpha1, kind: Configuration, audit: {file: "-"}, clusters: [{name: prod, kubeconfig: {path: /p}}], listeners: [`+listeners+"]}"), "/config.yaml")
		if !regexp.MustCompile(want).MatchString(fmt.Sprint(err)) {
			t.Errorf("%s: %v, want %s", listeners, err, want)
		}
	}
}
