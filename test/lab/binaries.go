package lab

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
)

// Paths are the programs that a lab runs.
type Paths struct {
	Etcd      string
	APIServer string
	Kubectl   string
	Kwok      string
	// Stages are the files that define the life cycle of nodes and pods for
	// kwok. They come with its module.
	Stages []string
}

// KubernetesVersion is the version that is built from Go modules. The tests of SPDY need its kubectl to obey
// KUBECTL_REMOTE_COMMAND_WEBSOCKETS and KUBECTL_PORT_FORWARD_WEBSOCKETS, which 1.38 does not.
const KubernetesVersion = "v1.37.4"

// Binaries returns the programs of KubernetesVersion. Missing ones are built from the tool
// modules next to this package, which takes several minutes the first time, and
// kept under the user's cache directory, by the hash of those modules' go.mod
// and go.sum. Progress is written to progress, a line every 15 s. Other
// processes that need the same programs wait for the one that builds them.
func Binaries(ctx context.Context, progress io.Writer) (Paths, error) {
	return binaries(ctx, progress, false)
}

// binaries is like Binaries. With onlyKwok, the other programs may be missing.
func binaries(ctx context.Context, progress io.Writer, onlyKwok bool) (Paths, error) {
	source, err := sourceDir()
	if err != nil {
		return Paths{}, err
	}
	key, err := cacheKey(source)
	if err != nil {
		return Paths{}, err
	}
	cache, err := CacheDir()
	if err != nil {
		return Paths{}, err
	}
	dir := filepath.Join(cache, key)
	if _, err := os.Stat(dir); err != nil && onlyKwok {
		dir += "-kwok"
	}
	return pathsIn(dir), once(ctx, dir, dir+".lock", progress, func() error {
		return buildAll(ctx, source, dir, progress, onlyKwok)
	})
}

// once calls create unless result exists. Of several processes, one calls it.
func once(ctx context.Context, result, lock string, progress io.Writer, create func() error) error {
	if _, err := os.Stat(result); err == nil {
		return nil
	}
	unlock, err := lockFile(ctx, lock, func() {
		fmt.Fprintln(progress, "waiting for another process that builds the lab's programs…")
	})
	if err != nil {
		return err
	}
	defer unlock()
	if _, err := os.Stat(result); err == nil {
		return nil
	}
	return create()
}

// CacheDir returns the directory of files that labs keep for this user:
// kuberelay-lab in os.UserCacheDir. It is created if it is missing.
func CacheDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("find a place for the lab's files: %w", err)
	}
	dir := filepath.Join(cache, "kuberelay-lab")
	return dir, os.MkdirAll(dir, 0o700)
}

func pathsIn(dir string) Paths {
	bin := filepath.Join(dir, "bin")
	p := Paths{
		Etcd:      filepath.Join(bin, "etcd"),
		APIServer: filepath.Join(bin, "kube-apiserver"),
		Kubectl:   filepath.Join(bin, "kubectl"),
		Kwok:      filepath.Join(bin, "kwok"),
	}
	for _, f := range stageFiles {
		p.Stages = append(p.Stages, filepath.Join(dir, "stages", filepath.Base(f)))
	}
	return p
}

// sourceDir returns the directory of this package, which contains the tool
// modules. It is known from the compiler or, with -trimpath, searched for from
// the working directory upwards.
func sourceDir() (string, error) {
	isSource := func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, "components", "go.mod"))
		return err == nil
	}
	if _, file, _, ok := runtime.Caller(0); ok && filepath.IsAbs(file) && isSource(filepath.Dir(file)) {
		return filepath.Dir(file), nil
	}
	wd, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for dir := wd; ; dir = filepath.Dir(dir) {
		for _, candidate := range []string{dir, filepath.Join(dir, "test", "lab")} {
			if isSource(candidate) {
				return candidate, nil
			}
		}
		if dir == filepath.Dir(dir) {
			return "", fmt.Errorf("find test/lab/components/go.mod: not in %s nor above it: run in kuberelay's source tree", wd)
		}
	}
}

// cacheKey is a hash of everything that determines the programs.
func cacheKey(source string) (string, error) {
	h := sha256.New()
	for _, dir := range []string{componentsDir, kwokDir} {
		for _, name := range []string{"go.mod", "go.sum"} {
			b, err := os.ReadFile(filepath.Join(source, dir, name))
			if err != nil {
				return "", err
			}
			h.Write(b)
		}
	}
	fmt.Fprintln(h, runtime.GOOS, runtime.GOARCH, versionFlags(), stageFiles, kwokFixes)
	return hex.EncodeToString(h.Sum(nil))[:16], nil
}
