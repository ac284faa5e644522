package doctor

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestEachAddressOfANameIsExamined(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	_, port, _ := net.SplitHostPort(s.Addr)
	d := &doctor{options: Options{Timeout: plenty}, now: time.Now, lookup: func(context.Context, string, string) ([]netip.Addr, error) {
		return []netip.Addr{netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.1")}, nil
	}}
	found, site := d.cluster(t.Context(), served(s, func(c *rest.Config) { c.Host = "https://localhost:" + port }))
	site.kubeconfig.Close()
	got := short(found, ":"+port, "")
	for _, want := range []string{"ok readyz of cluster prod, 127.0.0.1\n", "failed tcp of cluster prod, 127.0.0.2\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

func TestServersThatAreNotRememberedAreFoundThroughOneAlone(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.SetEndpoints(s.Addr, "127.0.0.1:1")
	for _, stateless := range []bool{true, false} {
		d := &doctor{options: Options{Timeout: plenty}, now: time.Now, stateless: stateless}
		found, site := d.cluster(t.Context(), served(s, nil))
		site.kubeconfig.Close()
		warns := slices.ContainsFunc(found, func(f Finding) bool { return strings.Contains(f.Text, "cannot start serving while that is down") })
		if warns != stateless {
			t.Errorf("without a state file: %t, and the findings are\n%s", stateless, short(found))
		}
	}
}
