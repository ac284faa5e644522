package auth

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// followed opens a kubeconfig with [KubeconfigOptions.Follow].
func followed(t *testing.T, c *clientcmdapi.Config, edit func(*fixture, *KubeconfigOptions)) *fixture {
	t.Helper()
	f := newFixture(t, c)
	o := f.options()
	o.Follow = true
	edit(f, &o)
	var err error
	if f.Kubeconfig, err = OpenKubeconfig(o); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	return f
}

func TestRefreshSeesEveryWriteAndReadsOnlyChangedFiles(t *testing.T) {
	loads := 0
	f := followed(t, kubeconfig("https://127.0.0.1", clientcmdapi.AuthInfo{Token: "t"}), func(_ *fixture, o *KubeconfigOptions) {
		load := o.Load
		o.Load = func() (*rest.Config, error) { loads++; return load() }
	})
	for i := range 3 {
		want := fmt.Sprint("Bearer t", i)
		f.write(kubeconfig("https://127.0.0.1", clientcmdapi.AuthInfo{Token: fmt.Sprint("t", i)}))
		var requests sync.WaitGroup
		for range 20 {
			requests.Go(func() {
				f.Refresh()
				if l, err := f.Lease(t.Context()); err != nil || l.Authorization().Reveal() != want {
					t.Errorf("a request after write %d does not get its token: %v", i, err)
				}
			})
		}
		requests.Wait()
	}
	if err := os.Chtimes(f.path, time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	f.Refresh()
	before, fileChecks := loads, f.fileChecks.Load()
	if f.Refresh(); loads != before || f.fileChecks.Load() != fileChecks {
		t.Error("an unchanged file was read again, or its lock was taken")
	}
}

func TestAFollowedKubeconfigThatCannotBeUsedLeavesNoCredential(t *testing.T) {
	certificate, key := issuePEM(pki.NewAuthority("test CA"), "me", time.Now().Add(time.Hour))
	good := kubeconfig("https://127.0.0.1", clientcmdapi.AuthInfo{ClientCertificateData: certificate, ClientKeyData: key})
	for name, breakIt := range map[string]func(*fixture){
		"half written": func(f *fixture) { f.put("config", "apiVersion: v1\nclusters: ["+canary) },
		"empty":        func(f *fixture) { f.put("config", "") },
		"gone":         func(f *fixture) { f.remove("config") },
		"no context":   func(f *fixture) { f.put("config", "current-context: "+canary) },
	} {
		t.Run(name, func(t *testing.T) {
			f := followed(t, good, func(f *fixture, o *KubeconfigOptions) {
				o.Load = clientcmdLoad(f.path)
			})
			breakIt(f)
			f.Refresh()
			f.Refresh()
			_, err := f.Lease(t.Context())
			if lasting, ok := errors.AsType[permanentError](err); !ok || !strings.Contains(lasting.Advice(), "cannot use the kubeconfig") || strings.Contains(err.Error(), canary) {
				t.Errorf("error = %v, want a lasting one that quotes nothing", err)
			}
			if f.Endpoint().TLS.GetClientCertificate != nil {
				t.Error("new connections still present the certificate")
			}
			if n := f.logs.FilterLevelExact(1).Len(); n != 1 {
				t.Errorf("%d warnings, want one", n)
			}
			f.write(good)
			f.Refresh()
			if l, err := f.Lease(t.Context()); err != nil || l.Certificate() == nil || f.Endpoint().TLS.GetClientCertificate == nil {
				t.Errorf("after the repair there is no certificate: %v", err)
			}
		})
	}
}

// clientcmdLoad loads as kubectl does without --kubeconfig: a missing file is no error.
func clientcmdLoad(files ...string) func() (*rest.Config, error) {
	return func() (*rest.Config, error) {
		return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(&clientcmd.ClientConfigLoadingRules{Precedence: files},
			&clientcmd.ConfigOverrides{ClusterDefaults: clientcmdapi.Cluster{Server: fallbackServer}}).ClientConfig()
	}
}

func TestAFollowedKubeconfigOutlivesTheLossOfAnotherFile(t *testing.T) {
	f := followed(t, kubeconfig("https://127.0.0.1", clientcmdapi.AuthInfo{Token: "t"}), func(f *fixture, o *KubeconfigOptions) {
		files := []string{f.path, f.put("other", "kind: Config")}
		o.Load, o.Files = clientcmdLoad(files...), func() []string { return files }
	})
	f.remove("other")
	if f.Refresh(); f.token() != "Bearer t" {
		t.Error("the token is gone")
	}
}
