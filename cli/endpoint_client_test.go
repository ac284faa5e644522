package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestAnAccessRequestPassesAnHTTPSProxy(t *testing.T) {
	r, kubeconfig := requesting(t)
	proxy := fakeapi.NewEgressProxy(t, "https", "127.0.0.1")
	r.File("ca.crt", string(r.CA.PEM)+string(proxy.CAPEM))
	text, err := os.ReadFile(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	through := `proxy-url: "` + proxy.URL.String() + `", server: "https://localhost`
	write(t, kubeconfig, strings.Replace(string(text), `server: "https://127.0.0.1`, through, 1))
	got := run(t, "kuberelay", "request", "--reason=ticket", "--kubeconfig", kubeconfig)
	if got.code != 0 || proxy.Tunnels.Load() == 0 {
		t.Errorf("%+v, through %d tunnels", got, proxy.Tunnels.Load())
	}
}
