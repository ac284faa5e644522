//go:build slow

package cli

import (
	"os"
	"os/user"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// newUserHosts sets up two hosts for two Unix users, at a cluster that lets more users be added.
func newUserHosts(t *testing.T) (first, second teamHost) {
	network, s := loopbackNetwork(t), fakeapi.New(t, fakeapi.Options{UID: "prod"})
	s.Handle(whoami, fakeapi.WhoAmI("system:serviceaccount:kube-system:kuberelay"))
	first, second = teamHost{issuingHost{t, t.TempDir()}, network + "1"}, teamHost{issuingHost{t, t.TempDir()}, network + "2"}
	expectRun(t, 0, "", "init", allowInit(s), "--dir="+first.dir, "--host="+first.address, "--users=alice,dave")
	expectRun(t, 0, "", "join", "--dir="+second.dir, first.bundleFor(second))
	return first, second
}

func wantNone(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if strings.Contains(output, text) {
			t.Errorf("%q is in the output:\n%s", text, output)
		}
	}
}

func TestAUserIsOffboardedInEitherOrder(t *testing.T) {
	first, second := newUserHosts(t)
	first.expect(0, "kuberelay hosts update", "users add bob")
	second.expect(0, "\n  clients added: bob\n", "renew --with-config "+first.bundleFor(second))
	first.start()
	second.start()
	first.awaitStatus("alive .* same", true)

	first.expect(0, `(?s)still serve alice .*\n  kuberelay revoke alice --config=\S+\n.*hosts update`, "users remove alice")
	first.expect(0, "host "+second.address+": it had nothing open", "revoke alice")
	first.expect(1, `no client "carol".*a host that still lists it`, "revoke carol")
	first.expect(0, "is refused", "revoke bob")
	wantNone(t, first.expect(0, "Removed bob", "users remove bob"), "still serve", "revoke bob")

	const remedy = "hosts update there, which says"
	second.awaitStatus(remedy, true)
	second.expect(0, remedy, "reload")
	second.expect(0, "\n  clients removed: alice, bob\n", "renew --with-config "+first.bundleFor(second))
	second.expect(0, "is refused until 2", "revoke bob --for=24h")
}

func TestAChangeOnAJoinedHostWarns(t *testing.T) {
	first, second := newUserHosts(t)
	first.expect(0, "Added", "clusters add staging --grants-like=prod "+emptyCluster(t, "staging"))
	update := func() { second.expect(0, "Renewed", "renew --with-config "+first.bundleFor(second)) }
	update()
	warning := "warning: .*while this host keeps it. .*with the CA key, probably " + first.address
	wantNone(t, second.expect(0, warning+"(?s).*on one of those.*kuberelay revoke alice.*1. First make the same change", "users remove alice"), "hosts update")
	wantNone(t, second.expect(0, warning, "clusters remove staging"), "hosts update")

	// The commands that add need the first host's directory, so that host plays a joined one.
	if err := os.Remove(first.path("authority.key")); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{
		"users add bob --cluster=prod", "clusters add next " + emptyCluster(t, "next"), "clusters add staging --replace " + emptyCluster(t, "rebuilt"),
	} {
		wantNone(t, first.expect(0, "warning: .*while this host keeps it", command), "hosts update")
	}
}

func TestNoAdviceNamesARemovedHost(t *testing.T) {
	first, second := newUserHosts(t)
	third := teamHost{issuingHost{t, t.TempDir()}, strings.TrimSuffix(first.address, "1") + "3"}
	expectRun(t, 0, "", "join", "--dir="+third.dir, first.bundleFor(third))
	stop := first.start()
	second.start()
	third.start()
	second.awaitStatus(third.address+" +alive", true)
	second.expect(0, "host "+first.address+": applied", "hosts remove "+third.address)
	third.awaitStatus("was removed from the installation", true)
	third.expect(control.ExitDegraded, "was removed from the installation", "status --strict")

	wantNone(t, first.expect(0, "kuberelay hosts update", "users add bob"), third.address)
	wantNone(t, first.expect(1, "(?s)no longer lists it.*Asking "+second.address, "hosts update --ssh=false"), "Asking "+third.address)
	wantNone(t, read(t, first.path("host.yaml")), third.address)
	stop()
	wantNone(t, first.expect(0, "kuberelay hosts update", "users remove bob"), third.address)

	third.expect(0, "host "+second.address+": applied", "hosts remove "+first.address)
	wantNone(t, second.expect(1, "the host with the CA key;", "hosts add 127.0.0.9"), first.address)
	wantNone(t, second.expect(0, "Removed alice", "users remove alice"), first.address)
}

func TestTheUserNobodyIsNotAPerson(t *testing.T) {
	u, err := user.LookupId("65534")
	if err != nil {
		return // this system has no such user
	}
	expectRun(t, command.ExitUsage, "is not a person", "users", "add", u.Username)
	expectRun(t, command.ExitUsage, "is not a person", "init", "--dir="+t.TempDir(), "--users="+u.Username)
}
