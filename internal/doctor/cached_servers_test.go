package doctor

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// withCache returns a configuration for a server, with a discovery cache beside its state file.
func withCache(t *testing.T, s *fakeapi.Server, servers string) *config.Configuration {
	c, dir := served(s, func(*rest.Config) {}), t.TempDir()
	k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: c.Connection.Load})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	digest := sha256.Sum256([]byte(k.Endpoint().Origin))
	for name, text := range map[string]string{"servers": servers, "cluster": "fakeapi\n"} {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%s-%x", name, digest[:8])), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return &config.Configuration{Clusters: []config.Cluster{c}, StateFile: filepath.Join(dir, "state.json")}
}

func TestLostRedundancyIsAWarning(t *testing.T) {
	s := fakeapi.New(t, fakeapi.Options{})
	s.SetEndpoints(s.Addr)
	cfg := withCache(t, s, fmt.Sprintf("%s\nunlisted 127.0.0.1:1 %d\nunlisted 127.0.0.1:2 %[2]d\n", s.Addr, time.Now().Unix()))
	found := Run(t.Context(), Options{Config: cfg, CacheDirectory: filepath.Dir(cfg.StateFile)})
	if f := first(t, found, "failover"); f.Verdict != Warning || !strings.Contains(f.Text, "1 of 3 API servers is usable") {
		t.Errorf("%+v", f)
	}
}

func TestACachedServerOfTheClusterIsAskedWhileTheKubeconfigsIsDown(t *testing.T) {
	for uid, want := range map[string]bool{"fakeapi": true, "another": false} {
		own := fakeapi.New(t, fakeapi.Options{})
		other := fakeapi.New(t, fakeapi.Options{CA: own.CA, UID: uid})
		cfg := withCache(t, own, own.Addr+"\n"+other.Addr+"\n")
		own.Down()
		if _, err := Ask(t.Context(), Options{Config: cfg}, cfg.Clusters[0], nil); (err == nil) != want {
			t.Errorf("with the UID %s at the cached address: %v", uid, err)
		}
	}
}
