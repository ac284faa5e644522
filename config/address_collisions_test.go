package config

import (
	"strings"
	"testing"
)

func TestAMetricsAddressMustBeFree(t *testing.T) {
	for address, want := range map[string]string{
		":9801": "admin.address", "localhost:9801": "admin.address", "10.0.0.1:8443": "listeners[0]", "9802": "not a host:port",
		"10.0.0.1:9801": "", ":9802": "", ":0": "", "": "",
	} {
		c := Configuration{Listeners: []Listener{{Address: "[::]:8443"}, {Address: ":0"}}}
		c.Admin.Address, c.Admin.MetricsAddress = "127.0.0.1:9801", address
		if err := c.checkMetricsAddress(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", address, err, want)
		}
	}
}

func TestAListenerCannotHaveTheAdminPort(t *testing.T) {
	c := Configuration{Listeners: []Listener{{Address: "127.0.0.1:9801"}, {Address: "systemd:9801"}, {Address: "127.0.0.1:8001"}}}
	c.Admin.Address = ":9801"
	var p problems
	c.checkStart(&p)
	if len(p) != 1 || !strings.Contains(p[0].Error(), `listeners[0].address: "127.0.0.1:9801" is already taken by admin.address`) {
		t.Errorf("problems: %v", p.orNil())
	}
}
