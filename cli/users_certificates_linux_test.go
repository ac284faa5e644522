//go:build slow

package cli

import (
	"os"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestARemovedUsersCertificateDoesNotPassToTheNext(t *testing.T) {
	prod := fakeapi.New(t, fakeapi.Options{UID: "prod"})
	prod.Handle(whoami, fakeapi.WhoAmI("somebody"))
	h := released{version: "v0.6.0", dir: "testdata/v0.6.0"}.install(t, prod)
	own := clientcmd.GetConfigFromFileOrDie(prod.Kubeconfig("own"))
	if api.FlattenConfig(own) != nil || clientcmd.WriteToFile(*own, h.path("own")) != nil {
		t.Fatal("cannot write the user's kubeconfig")
	}
	add := "users add ann --credential-from=" + h.path("own")
	refused := func(pattern string) {
		t.Helper()
		before := read(t, h.path("config.yaml"))
		h.expect(1, "(?s)"+pattern+".*--same-person", add)
		if _, err := os.Stat(h.path("user-credentials/prod/ann.kubeconfig")); err == nil || read(t, h.path("config.yaml")) != before {
			t.Fatal("the refused command has changed a file")
		}
	}
	if out := h.expect(0, "Added ann", add); strings.Contains(out, "cannot tell") || strings.Contains(out, "--lift") {
		t.Errorf("a needless warning:\n%s", out)
	}
	certificate, bobs := h.issue("--client=ann"), h.issue("--client=bob")
	revoke := "revoke " + certificate
	h.expect(0, "Replaced", add+" --replace")
	if out := h.expect(0, "(?s)is not running.*"+revoke, "users remove ann"); strings.Contains(out, bobs) {
		t.Errorf("another user's certificate is listed:\n%s", out)
	}
	refused("ann +unknown.*is not running.*" + revoke)
	ca := read(t, h.path("authority.crt"))
	write(t, h.path("authority.crt"), "")
	refused("clientCAFile.*authority.crt.*" + revoke)
	write(t, h.path("authority.crt"), ca+string(prod.CAPEM))
	for _, command := range []string{strings.Replace(add, "ann", "eve", 1), "users remove eve"} {
		h.expect(0, "warning: .*from other CAs", command)
	}
	write(t, h.path("authority.crt"), ca)
	h.expect(0, "Added ann", add+" --same-person")

	// No client that matches a certificate will be left.
	write(t, h.path("config.yaml"), strings.Replace(read(t, h.path("config.yaml")), `, {certificate: {commonName: "alice"}}`, "", 1))
	h.expect(0, bobs, "users remove bob")
	h.start()
	h.expect(0, "", "revoke ann") // the next user would have this lifted
	h.expect(0, revoke, "users remove ann")
	refused("client-revoked.*" + revoke)
	h.expect(0, "", revoke+" --for=1h")
	refused("revoked until.*" + revoke)
	h.expect(0, "", revoke)
	h.expect(0, "(?s)warning: .*kuberelay revoke ann --lift --config.*Added ann", add)

	write(t, h.path("certificates/1.json"), "")
	h.expect(0, "warning: .*1.json is damaged", "users remove ann")
	refused("1.json is damaged")

	os.RemoveAll(h.path("certificates"))
	os.Remove(h.path("authority.key"))
	for _, command := range []string{add, "users remove ann"} {
		h.expect(0, "warning: .*run kuberelay certificates there", command)
	}
}
