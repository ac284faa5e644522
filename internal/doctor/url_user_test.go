package doctor

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestATokenInTheURLOfAnEgressProxyIsNotShown(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	for name, user := range map[string]string{"as the password": "u:" + canary, "as the user": canary} {
		t.Run(name, func(t *testing.T) {
			proxy := strings.Replace(s.URL, "https://", "http://"+user+"@", 1)
			first(t, examine(t, served(s, via(proxy))), "egress-proxy") // examine looks for the canary
		})
	}
}
