package systemd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Packages of a host in addition to Debian's minimal base.
const (
	suite    = "bookworm"
	included = "systemd,systemd-sysv,dbus,iproute2,procps,curl,ca-certificates,keepalived,logrotate,rpm,slapd,ldap-utils,sssd-ldap,libnss-sss,openssh-server,sudo"
)

// trustEachOther lets root on each copy of a tree log in to the others, which have the same host keys.
const trustEachOther = `mkdir -p -m 700 /root/.ssh
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts`

// debian returns a file tree of Debian with systemd, which is created once and
// kept in the user's cache directory.
func debian(ctx context.Context) (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	directory := filepath.Join(cache, "kuberelay-systemd")
	made := filepath.Join(directory, suite+"-"+strings.ReplaceAll(included, ",", "+"))
	if _, err := os.Stat(made); err == nil {
		return made, nil
	}
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return "", err
	}
	fmt.Fprintln(os.Stderr, "making a tree of Debian with debootstrap: one to two minutes, then cached in", directory)
	unfinished, err := os.MkdirTemp(directory, "unfinished-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(unfinished)
	out, err := exec.CommandContext(ctx, "debootstrap", "--variant=minbase", "--include="+included, suite, unfinished).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("debootstrap: %w\n%s", err, out)
	}
	// Only one test has a directory, and it starts slapd itself.
	if err := os.Symlink("/dev/null", filepath.Join(unfinished, "etc/systemd/system/slapd.service")); err != nil {
		return "", err
	}
	if out, err := exec.CommandContext(ctx, "chroot", unfinished, "sh", "-ec", trustEachOther).CombinedOutput(); err != nil {
		return "", fmt.Errorf("set up SSH: %w\n%s", err, out)
	}
	// With MkdirTemp's mode, only root could access the tree.
	if err := os.Chmod(unfinished, 0o755); err != nil {
		return "", err
	}
	return made, os.Rename(unfinished, made)
}
