package serviceunit

import (
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

const shipped = "../../../systemd/kuberelay.service"

func TestSettingsThatTheUnitDoesNotAllow(t *testing.T) {
	defer func(files []string) { unitFiles = files }(unitFiles)
	for text, want := range map[string]string{
		"credentials: [{exec: {command: /home/ann/bin/login}}]": "cannot see /home/ann/bin/login,",
		"listeners: [{staticDir: /tmp/www}]":                    "cannot see /tmp/www,",
		"audit: {file: /srv/audit.jsonl}":                       "cannot write /srv/audit.jsonl,",
		"listeners: [{address: 'unix:///run/kuberelay.sock'}]":  "cannot write /run/kuberelay.sock,",
		"listeners: [{address: ':443'}]":                        "cannot bind :443,",
		"listeners: [{address: ':0'}, {address: ':8443'}]":      "",
		"audit: {file: /var/log/kuberelay/audit.jsonl}":         "",
		"audit: {file: '-'}":                                    "",
	} {
		cfg := new(config.Configuration)
		if _, err := strictyaml.Decode([]byte(text+"\nclusters: [{kubeconfig: {path: /home/ann/relay/none}}]"), cfg); err != nil {
			t.Fatal(err)
		}
		unitFiles = []string{shipped}
		got := strings.Join(Warnings(cfg, "/etc/kuberelay/config.yaml"), "\n")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
		if got := Warnings(cfg, "/home/ann/relay/config.yaml"); got != nil {
			t.Errorf("for a personal configuration: %q", got)
		}
		unitFiles = []string{shipped + ".absent"}
		if got := Warnings(cfg, "/etc/kuberelay/config.yaml"); got != nil {
			t.Errorf("without the unit: %q", got)
		}
	}
}

func TestTheUnitHasTheseRestrictions(t *testing.T) {
	unit, err := os.ReadFile(shipped)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"ProtectHome=yes", "PrivateTmp=yes", "ProtectSystem=strict", "CapabilityBoundingSet="} {
		if !strings.Contains(string(unit), "\n"+line+"\n") {
			t.Errorf("the unit lacks %s", line)
		}
	}
}
