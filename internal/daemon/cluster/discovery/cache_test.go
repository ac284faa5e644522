package discovery

import (
	"net/url"
	"os"
	"slices"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
)

func TestOnlyWholeAddressesOfADamagedFileAreUsed(t *testing.T) {
	cache := Cache{Directory: t.TempDir(), Log: zap.NewNop()}
	e := &auth.Endpoint{Origin: "origin", URL: &url.URL{Scheme: "https", Host: "api.test"}}
	if err := os.WriteFile(cache.file(serversFile, e.Origin),
		[]byte("\x00junk\nexample.org:443\n192.0.2.1:6443\r\n192.0.2.2:64"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := cache.Load(e).Addresses; !slices.Equal(got, []string{"192.0.2.1:6443"}) {
		t.Errorf("of a damaged file, %q is used", got)
	}
}
