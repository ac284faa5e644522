package lab

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func writeScript(t *testing.T, path, script string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o700)); err != nil {
		t.Fatal(err)
	}
}

// fakeAssets creates a directory as setup-envtest does.
func fakeAssets(t *testing.T, parent, version string) string {
	t.Helper()
	dir := filepath.Join(parent, version+"-"+runtime.GOOS+"-"+runtime.GOARCH)
	for _, name := range []string{"kube-apiserver", "kubectl", "etcd"} {
		writeScript(t, filepath.Join(dir, name), "echo Kubernetes v"+version)
	}
	return dir
}

func TestAssetsComeFirst(t *testing.T) {
	parent := t.TempDir()
	own, other := fakeAssets(t, parent, "1.33.4"), fakeAssets(t, parent, "1.31.0")
	t.Setenv(assetsVariable, own)
	for version, want := range map[string]string{"": own, "1.33": own, "v1.33.4": own, "1.31": other} {
		r, err := findRelease(t.Context(), version, io.Discard)
		if err != nil || filepath.Dir(r.apiServer) != want || filepath.Dir(r.etcd) != want {
			t.Errorf("version %q: %+v, %v; want the programs in %s", version, r, err, want)
		}
	}
}

func TestVersionsThatCannotBeObtained(t *testing.T) {
	assets := fakeAssets(t, t.TempDir(), "1.33.4")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("PATH", t.TempDir())
	for _, c := range []struct{ name, assets, version, want string }{
		{"the beginning of another version", assets, "1.3", "obtain Kubernetes 1.3, which is not in $KUBEBUILDER_ASSETS: micromamba"},
		{"another patch release", assets, "1.33.40", "micromamba"},
		{"not a version", "", "../1.33", `"../1.33" is not a version of Kubernetes`},
		{"assets without programs", t.TempDir(), "1.33", "$KUBEBUILDER_ASSETS: ask kube-apiserver for its version"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(assetsVariable, c.assets)
			if r, err := findRelease(t.Context(), c.version, io.Discard); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%+v, %v; want an error with %q", r, err, c.want)
			}
		})
	}
}

func TestAFailedInstallationIsRepeatedAndACompleteOneIsNot(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("PATH", bin+string(filepath.ListSeparator)+os.Getenv("PATH"))
	const fails = `mkdir "$5"; echo no network >&2; exit 1`
	for _, c := range []struct {
		micromamba string
		ok         bool
	}{{fails, false}, {`mkdir "$5"`, true}, {fails, true}} {
		writeScript(t, filepath.Join(bin, "micromamba"), c.micromamba)
		if _, err := Install(t.Context(), io.Discard, "etcd=3.4.16"); (err == nil) != c.ok {
			t.Fatalf("with micromamba as %q: %v", c.micromamba, err)
		}
	}
}
