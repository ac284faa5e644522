package systemd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// Shared by all tests.
var (
	cluster  *lab.Lab
	broker   string // a token that may impersonate
	bridge   *network
	tree     string  // file tree that is copied for each host
	packages [2]pair // two versions, the older one first
)

// pair contains the packages of one version.
type pair struct{ deb, rpm string }

func TestMain(m *testing.M) {
	code, err := run(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// unable returns what is missing to run hosts, or an empty string.
func unable() string {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		return "they need Linux and root"
	}
	for _, program := range []string{"debootstrap", "systemd-nspawn", "nsenter", "ip"} {
		if _, err := exec.LookPath(program); err != nil {
			return program + " is not installed: apt-get install debootstrap systemd-container iproute2 util-linux"
		}
	}
	return ""
}

func run(m *testing.M) (code int, err error) {
	if why := unable(); why != "" {
		return 1, errors.New("the tests on hosts with systemd cannot run here: " + why)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 25*time.Minute)
	defer cancel()
	if tree, err = debian(ctx); err == nil {
		err = boots(ctx, tree)
	}
	if err != nil {
		return 1, err
	}
	if packages, err = twoPackages(ctx); err != nil {
		return 1, err
	}
	if bridge, err = newNetwork(); err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, bridge.close()) }()
	cluster, err = lab.Start(ctx, lab.Options{Log: os.Stderr})
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, cluster.Close()) }()
	if broker, err = cluster.CreateBroker(ctx); err != nil {
		return 1, err
	}
	for i, s := range cluster.Servers {
		if err := bridge.forward(apiPort+i, s.Address()); err != nil {
			return 1, err
		}
	}
	return m.Run(), nil
}

// boots checks that a container of the tree boots and shuts down.
func boots(ctx context.Context, tree string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	nspawn := exec.CommandContext(ctx, "systemd-nspawn", "--quiet", "--directory="+tree, "--volatile=overlay",
		"--register=no", "--keep-unit", "--private-network", "--console=pipe", "--boot", "systemd.unit=poweroff.target")
	nspawn.Cancel = func() error { return nspawn.Process.Signal(syscall.SIGTERM) }
	nspawn.WaitDelay = 10 * time.Second
	if out, err := nspawn.CombinedOutput(); err != nil {
		return fmt.Errorf("systemd-nspawn: %w\n%s", err, out)
	}
	return nil
}

// repository returns the root directory of the main module.
func repository() (string, error) { return filepath.Abs("../../..") }

// twoPackages builds the packages of this tree with two version numbers.
func twoPackages(ctx context.Context) (made [2]pair, err error) {
	root, err := repository()
	if err != nil {
		return made, err
	}
	for i, version := range []string{"v0.0.1", "v0.0.2"} {
		cmd := exec.CommandContext(ctx, "hack/package.sh", version)
		cmd.Dir = root
		if out, err := cmd.CombinedOutput(); err != nil {
			return made, fmt.Errorf("hack/package.sh %s: %w\n%s", version, err, out)
		}
		made[i].deb = filepath.Join(root, "dist", fmt.Sprintf("kuberelay_%s-1_%s.deb", version[1:], runtime.GOARCH))
		machine := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH]
		made[i].rpm = filepath.Join(root, "dist", fmt.Sprintf("kuberelay-%s-1.%s.rpm", version[1:], machine))
	}
	return made, nil
}
