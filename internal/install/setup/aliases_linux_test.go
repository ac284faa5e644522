package setup

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

func TestRemovingTheUserWithTheAnchorsLeavesTheOthersAsTheyWere(t *testing.T) {
	_, file := earlierInstallation(t)
	text := strings.NewReplacer(`- name: "alice"`, "- &alice\n  name: alice", "grants: [", "grants: &grants [&grant ", "\nlisteners:",
		"- {name: bob, match: [{uid: 2001}], grants: *grants}\n"+
			"- {name: carol, match: [{uid: 2002}], grants: [{<<: *grant, impersonate: {user: carol}}]}\n"+
			"- {<<: *alice, name: dave, match: [{uid: 2003}]}\n\nlisteners:",
	).Replace(string(must(os.ReadFile(file))))
	write(t, file, "---\n---\n"+text+"---\n")
	want := must(config.Parse([]byte(text), file)).Clients[1:]
	if got := must(RemoveUser(t.Context(), RemoveUserOptions{Config: file, Name: "alice"})).Configuration.Clients; len(got) != 3 || !reflect.DeepEqual(got, want) {
		t.Errorf("the other clients have changed:\n%s", must(os.ReadFile(file)))
	}
}

func TestChangingAPeerLeavesItsAliasesAsTheyWere(t *testing.T) {
	file := filepath.Join(t.TempDir(), "host.yaml")
	write(t, file, "---\n---\npeers:\n- &a {name: a, address: &ip 10.0.0.1}\n- {<<: *a, name: b}\nname: c\naddress: *ip\n---\n")
	must(editPeers(file, func(config.HostPeer) bool { return false }, config.HostPeer{Name: "a", Address: "10.0.0.2"}))
	var got config.Host
	must(strictyaml.Decode(must(os.ReadFile(file)), &got))
	want := []config.HostPeer{{Name: "a", Address: "10.0.0.2"}, {Name: "b", Address: "10.0.0.1"}}
	if diff := cmp.Diff(want, got.Peers); diff != "" || got.Address != "10.0.0.1" {
		t.Errorf("the address is %s; peers (-want +got)\n%s", got.Address, diff)
	}
}
