package auth

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// dropCapabilities makes file modes apply to the calling goroutine, even if the user is root.
func dropCapabilities(t *testing.T) {
	t.Helper()
	runtime.LockOSThread() // the thread ends with the goroutine
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Fatal(err)
	}
}

var fileConditions = []string{"good", "deleted", "empty", "unreadable", "wrong mode", "malformed"}

// damage puts a good file into one of the fileConditions.
func (f *fixture) damage(name, condition string) {
	f.t.Helper()
	path := filepath.Join(f.dir, name)
	chmod := func(mode os.FileMode) {
		if err := os.Chmod(path, mode); err != nil {
			f.t.Fatal(err)
		}
	}
	switch condition {
	case "deleted":
		f.remove(name)
	case "empty":
		f.put(name, "")
	case "unreadable":
		chmod(0)
		if _, err := os.ReadFile(path); !errors.Is(err, fs.ErrPermission) {
			f.t.Fatalf("reading %s: %v, want permission denied", path, err)
		}
	case "wrong mode":
		chmod(0o666)
	case "malformed":
		f.put(name, "{half of it")
	}
}

// versionInUse returns the name of the certificate or the end of the token, or "none" without a lease.
func versionInUse(t *testing.T, k *keeper) string {
	l, err := k.Lease(t.Context())
	if err != nil {
		return "none"
	}
	if l.Certificate() != nil {
		return l.Certificate().Leaf.Subject.CommonName
	}
	token := l.Authorization().Reveal()
	return token[len(token)-1:]
}

// The results are those of "Broken credentials" in docs/identity.md.
func TestEverySequenceOfThreeFileConditions(t *testing.T) {
	expiry := time.Date(2000, 1, 1, 0, 5, 0, 0, time.UTC) // five minutes after the simulated clock starts
	ca := pki.NewAuthority("test CA")
	var certificates, keys [4][]byte
	for version := range certificates {
		certificates[version], keys[version] = issuePEM(ca, strconv.Itoa(version), expiry)
	}
	writePair := func(f *credentialFixture, version int) CredentialConfig {
		return CredentialConfig{ClientCertificate: &CertificateFiles{
			CertFile: f.put("cert", string(certificates[version])), KeyFile: f.put("key", string(keys[version])),
		}}
	}
	for file, write := range map[string]func(*credentialFixture, int) CredentialConfig{
		"cert": writePair,
		"key":  writePair,
		"token": func(f *credentialFixture, version int) CredentialConfig {
			return CredentialConfig{TokenFile: f.put("token", jwt(expiry)+strconv.Itoa(version))}
		},
		"config": func(f *credentialFixture, version int) CredentialConfig {
			f.write(kubeconfig("https://127.0.0.1", clientcmdapi.AuthInfo{Token: jwt(expiry) + strconv.Itoa(version)}))
			return CredentialConfig{Kubeconfig: &KubeconfigRef{Path: f.path}}
		},
	} {
		run := func(t *testing.T, sequence []string) {
			dropCapabilities(t)
			f := newCredentialFixture(t)
			f.open(write(f, 0))
			lastGood := 0
			end := expiry
			expectAfter := func(d time.Duration) {
				synctest.Sleep(d)
				f.reloadNow()
				want := strconv.Itoa(lastGood)
				if !time.Now().Before(end) {
					want = "none"
				}
				if got := versionInUse(t, f.keeper); got != want {
					t.Fatalf("at %s, version %s is in use, want %s", time.Now().Format("04:05"), got, want)
				}
				if err := f.Err(); (err != nil) != (want == "none") {
					t.Fatalf("with version %s in use, Err() = %v", want, err)
				}
			}
			for i, condition := range sequence {
				write(f, i+1)
				f.damage(file, condition)
				switch {
				case condition == "good":
					lastGood = i + 1
					end = expiry
				case condition == "wrong mode", condition == "malformed" && file != "token":
					// The end stays as it is.
				case end.Equal(expiry):
					end = time.Now().Add(time.Minute)
				}
				f.reloadNow()
				expectAfter(35 * time.Second) // so the second step is inside the first one's minute, and the third is not
			}
			if left := time.Until(end); left > 0 {
				expectAfter(left - time.Millisecond)
				expectAfter(time.Millisecond)
			}
		}
		n := len(fileConditions)
		for i := range n * n * n {
			sequence := []string{fileConditions[i/n/n], fileConditions[i/n%n], fileConditions[i%n]}
			t.Run(file+"/"+strings.Join(sequence, ","), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { run(t, sequence) })
			})
		}
	}
}

func TestABrokenKubeconfigDoesNotHideADeletedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newCredentialFixture(t)
		pair := f.issue(pki.NewAuthority("test CA"), "ann", time.Now().Add(time.Hour))
		f.write(kubeconfig("https://127.0.0.1", clientcmdapi.AuthInfo{ClientCertificate: pair.CertFile, ClientKey: pair.KeyFile}))
		f.open(CredentialConfig{Kubeconfig: &KubeconfigRef{Path: f.path}})
		f.damage("config", "malformed")
		f.damage("key", "deleted")
		f.reloadNow()
		synctest.Sleep(fileGrace)
		if got := versionInUse(t, f.keeper); got != "none" {
			t.Errorf("the certificate of %s is still in use", got)
		}
	})
}

// openTrusted opens the kubeconfig as kuberelay serve opens a cluster's.
func (f *fixture) openTrusted() {
	f.t.Helper()
	o := f.options()
	o.Load = (&KubeconfigRef{Path: f.path}).Load
	o.Trusted = true
	k, err := OpenKubeconfig(o)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(k.Close)
	f.Kubeconfig = k
}

func TestOnlyTheTokenFileOfAClustersKubeconfigCanBeMissing(t *testing.T) {
	for _, condition := range fileConditions {
		t.Run("the kubeconfig is "+condition, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dropCapabilities(t)
				f := newFixture(t, clientcmdapi.NewConfig())
				good := kubeconfig("https://127.0.0.1", clientcmdapi.AuthInfo{TokenFile: f.put("token", "0")})
				f.write(good)
				f.openTrusted()
				f.damage("config", condition)
				for i, step := range []struct{ token, want string }{
					{"good", "1"}, {"wrong mode", "1"}, {"deleted", "none"}, {"wrong mode", "none"}, {"good", "5"},
				} {
					f.put("token", strconv.Itoa(i+1))
					f.damage("token", step.token)
					f.reloadNow()
					synctest.Sleep(fileGrace)
					if got := versionInUse(t, f.keeper); got != step.want {
						t.Errorf("after step %d (%s), version %s is in use, want %s", i+1, step.token, got, step.want)
					}
				}
				if log := fmt.Sprint(f.logs.All()); condition == "unreadable" && !strings.Contains(log, "permission denied") {
					t.Errorf("the log lacks the reason: %s", log)
				}
				f.put("token", "0")
				f.write(good)
				f.reloadNow()
				if got := versionInUse(t, f.keeper); got != "0" {
					t.Errorf("after both files were restored, version %s is in use, want 0", got)
				}
			})
		})
	}
}
