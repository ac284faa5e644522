package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
)

func TestNoProblemQuotesAToken(t *testing.T) {
	token, _ := identify.NewToken()
	_, err := Parse(fmt.Appendf(nil, `apiVersion: kuberelay/v1alpha1
kind: Configuration
clients:
- {name: %[1]s, match: [{tokenSHA256: %[1]s}, {%[1]s: 1}], grants: [{cluster: %[1]s}]}
`, token), "config.yaml")
	if err == nil || strings.Contains(err.Error(), token[:30]) || !strings.Contains(err.Error(), "config.yaml:4: clients[0].name: is a token") {
		t.Errorf("problems:\n%v", err)
	}
}
