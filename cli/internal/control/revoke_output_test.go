package control

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestARevokedTokenNamesItsOwner(t *testing.T) {
	for revoked, want := range map[string]string{"oidc:https://x#ann": "its subject is revoked", "uid:1": "its user is revoked"} {
		if tokenOwnerNote(revoked, revoked) != "" || !strings.Contains(tokenOwnerNote("Bearer x", revoked), want) {
			t.Errorf("%s is explained with %q", revoked, tokenOwnerNote("Bearer x", revoked))
		}
	}
}

func TestARevocationSaysWhatWasOpen(t *testing.T) {
	if text := describeRevocation(admin.Revoked{Client: "alice"}); text != "Client alice is refused until the revocation is lifted; it had nothing open." {
		t.Errorf("without a time: %q", text)
	}
	hosts := &admin.Hosts{Applied: []admin.HostEffect{{Host: "a", Ended: 4, Open: 1, Used: true}, {Host: "b", Unknown: true}}}
	if got := describeRevocation(admin.Revoked{Client: "dev/ann", Hosts: hosts, Unseen: true}); strings.Contains(got, "nothing open") || !strings.Contains(got, "lately on these hosts") {
		t.Errorf("with gossip: %s", got)
	}
}
