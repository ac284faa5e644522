package config

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/proxy/filter"
)

func TestFieldsOfPassingListeners(t *testing.T) {
	const head = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /etc/kuberelay/prod}}]
listeners:
- {name: raw, cluster: prod, `
	const local = `address: "127.0.0.1:6443", mode: connect`
	for fields, want := range map[string]string{
		local: "",
		`address: ":6443", mode: passthrough, allowedCIDRs: [10.1.0.0/24, "fd00::/8"]`: "",
		`address: ":6443", mode: passthrough`:                                          "address: other machines can reach it",
		`address: "unix:///run/raw", mode: connect, allowedCIDRs: [10.1.0.0/24]`:       "allowedCIDRs: has no effect",
		`address: "127.0.0.1:1", mode: single, allowedCIDRs: [10.1.0.0/24]`:            "allowedCIDRs: applies only",
		`address: "127.0.0.1:1", mode: single, maxConnectionsPerAddress: 1`:            "maxConnectionsPerAddress: applies only",
		local + ", allowedCIDRs: [10.1.0.7]":                                           `allowedCIDRs[0]: "10.1.0.7": want a network`,
		local + ", allowedCIDRs: [10.1.0.7/8]":                                         `allowedCIDRs[0]: "10.1.0.7/8": want 10.0.0.0/8`,
		local + ", maxConnectionsPerAddress: -1":                                       "maxConnectionsPerAddress: -1",
		local + ", identify: [uid]":                                                    "identify: has no effect",
		local + ", filter: {disabled: true}":                                           "filter: has no effect",
		local + ", http2: false":                                                       "http2: has no effect",
		local + `, advertiseURL: "https://relay.example.org"`:                          "advertiseURL: applies only",
	} {
		_, err := Parse([]byte(head+fields+"}\n"), "c.yaml")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), "c.yaml:5: listeners[0]."+want) {
			t.Errorf("%s: got %v, want %q", fields, err, want)
		}
	}
}

func TestAListenerWithoutAFilterMaySpellOutItsDefaults(t *testing.T) {
	const file = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /etc/kuberelay/prod}}]
listeners:
- {name: l, cluster: prod, address: "127.0.0.1:6443", mode: %s, filter: {rejectPaths: [%s]}}
`
	const released = "^/api/.*/pods/.*/exec, ^/api/.*/pods/.*/attach"
	for _, mode := range []string{"connect", "shared, identify: [uid]"} {
		for paths, isDefault := range map[string]bool{filter.DefaultRejectPaths: true, released: true, "^/api/.*/pods/.*/exec": false} {
			_, err := Parse(fmt.Appendf(nil, file, mode, paths), "c.yaml")
			if refused := strings.Contains(fmt.Sprint(err), "listeners[0].filter"); refused == isDefault {
				t.Errorf("mode %s with %s: %v", mode, paths, err)
			}
		}
	}
}

func TestAnInheritedSocketIsNotOpenByAccident(t *testing.T) {
	l, everywhere := Listener{Address: "systemd:raw", Mode: Passthrough}, &net.TCPAddr{IP: net.IPv4zero, Port: 6443}
	if err := l.CheckBound(everywhere); err == nil || !strings.Contains(err.Error(), "allowedCIDRs") {
		t.Errorf("without allowedCIDRs: %v", err)
	}
	l.AllowedCIDRs = []string{"10.1.0.0/24"}
	if err := l.CheckBound(everywhere); err != nil || len(l.Allowed()) != 1 {
		t.Errorf("with allowedCIDRs: %v, %v", err, l.Allowed())
	}
}
