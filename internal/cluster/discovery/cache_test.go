package discovery

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.uber.org/zap"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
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

func TestEachClusterHasItsOwnCache(t *testing.T) {
	cache := Cache{Directory: filepath.Join(t.TempDir(), "new"), Log: zap.NewNop()}
	cache.SaveUID("one", "uid")
	cache.SaveExcluded("one", verify.Exclusions{All: []string{first, second}, Foreign: []string{second}})
	cache.SaveHosts("one", []byte("hosts"))
	for origin, want := range map[string]string{"one": "uid {[192.0.2.1:443 192.0.2.2:443] [192.0.2.2:443]} hosts", "other": " {[] []} "} {
		if got := fmt.Sprintf("%s %s %s", cache.LoadUID(origin), cache.LoadExcluded(origin), cache.LoadHosts(origin)); got != want {
			t.Errorf("%s has %q, want %q", origin, got, want)
		}
	}
}

func TestCachedServersAreNotUsedWithoutVerifiedCertificates(t *testing.T) {
	cache := Cache{Directory: t.TempDir(), Log: zap.NewNop()}
	e := endpointAt("https://api.test")
	cache.Save(e, ServerList{Addresses: []string{first}})
	e.TLS.InsecureSkipVerify = true
	if got := ReadCache(cache.Directory, e); len(got.Listed) > 0 {
		t.Errorf("got %+v", got)
	}
}

// The files in v0.12.0 exclude two servers of other clusters, which a reload has added. Those in v0.13.0 have the
// UID of a cluster that has always had one address. The files' names depend on the kubeconfig.
func TestTheCacheOfAnEarlierReleaseIsRead(t *testing.T) {
	for version, want := range map[string]string{
		"v0.12.0": "UID prod, servers [127.0.0.1:38833], excluded [127.0.0.1:42087 127.0.0.1:46041]",
		"v0.13.0": "UID prod, servers [127.0.0.1:34231], excluded []",
	} {
		if got := describeCache(t, "testdata/"+version); got != want {
			t.Errorf("%s: got %s, want %s", version, got, want)
		}
	}
}

func describeCache(t *testing.T, directory string) string {
	cache := Cache{Directory: directory, Log: zap.NewNop()}
	kubeconfig, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: func() (*rest.Config, error) {
		return clientcmd.BuildConfigFromFlags("", filepath.Join(cache.Directory, "kubeconfig"))
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer kubeconfig.Close()
	e := kubeconfig.Endpoint()
	return fmt.Sprintf("UID %s, servers %s, excluded %s", cache.LoadUID(e.Origin), cache.Load(e).Addresses, cache.LoadExcluded(e.Origin).All)
}

func TestOnlyWholeLevelsAreReadFromTheCache(t *testing.T) {
	cache := Cache{Directory: t.TempDir(), Log: zap.NewNop()}
	cache.SaveLevels("saved", []string{"a", "b"})
	cache.write(levelsFile, "damaged", []byte("a\n\n\x00\x00\nb\ncut"))
	for _, origin := range []string{"saved", "damaged"} {
		if got := cache.LoadLevels(origin); !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("%s: got %q, want a and b", origin, got)
		}
	}
}
