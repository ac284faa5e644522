package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
)

// Environment variables for what [Options] leave open.
const (
	// VersionVariable holds Options.Versions, separated by commas.
	VersionVariable = "KUBERELAY_LAB_VERSION"
	// EtcdVariable holds Options.EtcdVersion.
	EtcdVariable = "KUBERELAY_LAB_ETCD"
	// assetsVariable names a directory with kube-apiserver, kubectl and etcd, as for
	// controller-runtime's envtest.
	assetsVariable = "KUBEBUILDER_ASSETS"
)

// ErrUnavailable is the cause of an error for a version that this machine cannot obtain.
var ErrUnavailable = errors.New("micromamba, which installs it from conda-forge, is not in PATH")

// release holds the programs of one version of Kubernetes.
type release struct {
	version   string // as in /version: v1.33.4
	apiServer string
	kubectl   string
	etcd      string // empty if the release comes without one
}

var versionFormat = regexp.MustCompile(`^v?\d+\.\d+(\.\d+)?$`)

func checkVersion(program, version string) error {
	if !versionFormat.MatchString(version) {
		return fmt.Errorf("%q is not a version of %s: give MAJOR.MINOR or MAJOR.MINOR.PATCH", version, program)
	}
	return nil
}

// matches reports whether version, such as v1.33.4, is the wanted one, such as 1.33.
func matches(version, wanted string) bool {
	rest, ok := strings.CutPrefix(strings.TrimPrefix(version, "v"), strings.TrimPrefix(wanted, "v"))
	return ok && (rest == "" || strings.ContainsRune(".-+", rune(rest[0])))
}

// findRelease obtains a version from envtest's assets, else from Go modules if it is
// KubernetesVersion, else from conda-forge. The empty version is that of the assets, or
// KubernetesVersion if there are none.
func findRelease(ctx context.Context, version string, progress io.Writer) (release, error) {
	if assets := os.Getenv(assetsVariable); assets != "" {
		r, err := findInAssets(ctx, assets, version)
		if err != nil || r.version != "" {
			return r, err
		}
	}
	version = cmp.Or(version, KubernetesVersion)
	if err := checkVersion("Kubernetes", version); err != nil {
		return release{}, err
	}
	if matches(KubernetesVersion, version) {
		p, err := Binaries(ctx, progress)
		return release{version: KubernetesVersion, apiServer: p.APIServer, kubectl: p.Kubectl}, err
	}
	version = strings.TrimPrefix(version, "v")
	dir, err := Install(ctx, progress, "kubernetes-server="+version, "kubernetes-client="+version)
	if err != nil {
		return release{}, fmt.Errorf("obtain Kubernetes %s, which is not in $%s: %w", version, assetsVariable, err)
	}
	return releaseIn(ctx, filepath.Join(dir, "bin"))
}

// findInAssets returns the zero release if the version is neither in the directory nor
// next to it, where setup-envtest keeps other versions as 1.33.0-linux-amd64.
func findInAssets(ctx context.Context, assets, version string) (release, error) {
	assets, err := filepath.Abs(assets)
	if err != nil {
		return release{}, err
	}
	r, err := releaseIn(ctx, assets)
	if err != nil {
		return release{}, fmt.Errorf("$%s: %w", assetsVariable, err)
	}
	if version == "" || matches(r.version, version) {
		return r, nil
	}
	others, err := os.ReadDir(filepath.Dir(assets))
	for _, other := range others {
		if matches(other.Name(), version) && strings.HasSuffix(other.Name(), runtime.GOOS+"-"+runtime.GOARCH) {
			return releaseIn(ctx, filepath.Join(filepath.Dir(assets), other.Name()))
		}
	}
	return release{}, err
}

// releaseIn asks the API server in dir for its version.
func releaseIn(ctx context.Context, dir string) (release, error) {
	r := release{apiServer: filepath.Join(dir, "kube-apiserver"), kubectl: filepath.Join(dir, "kubectl")}
	out, err := exec.CommandContext(ctx, r.apiServer, "--version").Output()
	if err != nil {
		return release{}, fmt.Errorf("ask kube-apiserver for its version: %w", err)
	}
	r.version = strings.TrimPrefix(strings.TrimSpace(string(out)), "Kubernetes ")
	if _, err := exec.LookPath(r.kubectl); err != nil {
		return release{}, err
	}
	r.etcd, _ = exec.LookPath(filepath.Join(dir, "etcd")) // empty if there is none
	return r, nil
}

// Install installs packages of conda-forge, given as NAME=VERSION, in one directory of
// [CacheDir], unless they are there already, and returns the directory. Without
// micromamba it returns [ErrUnavailable].
func Install(ctx context.Context, progress io.Writer, packages ...string) (string, error) {
	cache, err := CacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, strings.ReplaceAll(strings.Join(packages, "_"), "=", "-"))
	// A directory cannot be renamed afterwards: its path is written into its files.
	complete := filepath.Join(dir, "complete")
	return dir, once(ctx, complete, dir+".lock", progress, func() error {
		if _, err := exec.LookPath("micromamba"); err != nil {
			return ErrUnavailable
		}
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
		args := append([]string{"create", "--yes", "--quiet", "--prefix", dir, "--override-channels", "--channel=conda-forge"}, packages...)
		cmd := exec.CommandContext(ctx, "micromamba", args...)
		cmd.Dir = cache
		err := withProgress(progress, "installing "+strings.Join(packages, " and ")+" from conda-forge…", func() error { return runQuietly(cmd) })
		if err != nil {
			return err
		}
		return os.WriteFile(complete, nil, 0o600)
	})
}

// Obtain builds or installs the programs of a lab with these options, as [Start] does.
func Obtain(ctx context.Context, opts Options) error {
	_, _, err := obtain(ctx, opts.withDefaults())
	return err
}

// obtain returns a lab's programs, and a release for each of opts.Versions.
func obtain(ctx context.Context, opts Options) (paths Paths, releases []release, err error) {
	for _, version := range opts.Versions {
		r, err := findRelease(ctx, version, opts.Log)
		if err != nil {
			return Paths{}, nil, err
		}
		releases = append(releases, r)
	}
	if opts.RealNode {
		if _, err := obtainKubelet(ctx, opts.Log); err != nil {
			return Paths{}, nil, err
		}
	}
	first := releases[0]
	if opts.EtcdVersion != "" {
		if err := checkVersion("etcd", opts.EtcdVersion); err != nil {
			return Paths{}, nil, err
		}
		dir, err := Install(ctx, opts.Log, "etcd="+strings.TrimPrefix(opts.EtcdVersion, "v"))
		if err != nil {
			return Paths{}, nil, fmt.Errorf("obtain etcd %s: %w", opts.EtcdVersion, err)
		}
		first.etcd = filepath.Join(dir, "bin", "etcd")
	}
	if first.etcd == "" || !opts.RealNode { // a real node needs no kwok
		if paths, err = binaries(ctx, opts.Log, first.etcd != ""); err != nil {
			return Paths{}, nil, err
		}
	}
	paths.APIServer, paths.Kubectl, paths.Etcd = first.apiServer, first.kubectl, cmp.Or(first.etcd, paths.Etcd)
	return paths, releases, nil
}
