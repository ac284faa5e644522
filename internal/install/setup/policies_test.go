package setup

import (
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/text/yamledit"
)

func TestTheReadOnlyPolicyReturnsNoSecretsOfImageStreams(t *testing.T) {
	written, _ := builtInPolicy(readOnly)
	var c policy.Config
	if err := written.Decode(&c); err != nil {
		t.Fatal(err)
	}
	compiled, err := policy.Compile(c)
	if err != nil {
		t.Fatal(err)
	}
	const stream = "/apis/image.openshift.io/v1/namespaces/shop/imagestreams/web"
	for path, want := range map[string]bool{stream: true, stream + "/layers": true, stream + "/secrets": false, "/api/v1/secrets": false} {
		r, err := policy.Parse("GET", path, "", false)
		if got := compiled.Decide(&r).Allowed; err != nil || got != want {
			t.Errorf("%s: allowed is %t (%v), want %t", path, got, err, want)
		}
	}
}

func TestTheReadOnlyPolicyOfAnEarlierReleaseCountsAsUnmodified(t *testing.T) {
	text, err := os.ReadFile("../../../cli/testdata/v0.12.0/config.yaml")
	if err != nil {
		t.Fatal(err)
	}
	current, _ := builtInPolicy(readOnly)
	released := yamledit.Literal(string(text)).Field("policies").Item(0)
	edited := yamledit.Literal(strings.Replace(string(text), "[secrets]", "[secrets, configmaps]", 1)).Field("policies").Item(0)
	for name, c := range map[string]struct {
		policy yamledit.Node
		want   bool
	}{"current": {current, true}, "released": {released, true}, "edited": {edited, false}} {
		if got := isUnmodified(readOnly, c.policy); got != c.want {
			t.Errorf("the %s policy is unmodified: %t, want %t", name, got, c.want)
		}
	}
}
