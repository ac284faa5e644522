package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// isolatedVariable marks the process that [Isolate] has started.
const isolatedVariable = "KUBERELAY_LAB_ISOLATED"

// kubeletSettings are the kernel's settings that a kubelet insists on, and would otherwise change.
var kubeletSettings = map[string]string{
	"vm/overcommit_memory": "1", "vm/panic_on_oom": "0", "kernel/panic": "10", "kernel/panic_on_oops": "1",
	"kernel/keys/root_maxkeys": "1000000", "kernel/keys/root_maxbytes": "25000000",
}

// Isolated reports whether [Isolate] has started this process. It then has to call [EnterIsolation].
func Isolated() bool { return os.Getenv(isolatedVariable) != "" && os.Getpid() == 1 }

// Isolate runs this program again, with its arguments, as the first process of new network, mount,
// PID, UTS, IPC and cgroup namespaces. It returns the program's exit code. The program reaches no
// network, so call [Obtain] first.
//
// The program's temporary directory is dir, which the caller can remove afterwards. When the
// program or ctx ends, the kernel removes all its processes, mounts and network devices, and Isolate
// removes its cgroup.
func Isolate(ctx context.Context, dir string) (code int, err error) {
	parent, err := ownCgroup()
	if err != nil {
		return 1, err
	}
	cgroup, err := os.MkdirTemp(parent, "kuberelay-lab-")
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, removeCgroup(cgroup)) }()
	handle, err := os.Open(cgroup)
	if err != nil {
		return 1, err
	}
	defer handle.Close()
	runtime.LockOSThread() // see spawner
	defer runtime.UnlockOSThread()
	cmd := exec.CommandContext(ctx, "/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), isolatedVariable+"=1", "TMPDIR="+dir)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWPID | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC,
		// These follow the move into the cgroup. Go makes the mounts of a new namespace private.
		Unshareflags: unix.CLONE_NEWNS | unix.CLONE_NEWCGROUP,
		UseCgroupFD:  true, CgroupFD: int(handle.Fd()), Pdeathsig: syscall.SIGKILL,
	}
	if err := cmd.Run(); cmd.ProcessState == nil || !cmd.ProcessState.Exited() {
		return 1, fmt.Errorf("run in namespaces: %w", err)
	}
	return cmd.ProcessState.ExitCode(), nil
}

// EnterIsolation prepares the namespaces of [Isolate] for a node. The node sees only a cgroup of its
// own, and cannot change the settings of the machine.
func EnterIsolation() error {
	if !Isolated() {
		return errors.New("this process was not started by lab.Isolate")
	}
	var err error
	mount := func(source, target, kind string, flags uintptr) {
		if err == nil { // later mounts rely on earlier ones
			if err = unix.Mount(source, target, kind, flags, ""); err != nil {
				err = fmt.Errorf("mount %s: %w", target, err)
			}
		}
	}
	mount("proc", "/proc", "proc", 0)
	for _, dir := range []string{"/run", "/var/log", "/var/lib"} {
		mount("tmpfs", dir, "tmpfs", 0)
	}
	mount("sysfs", "/sys", "sysfs", unix.MS_RDONLY)
	mount("cgroup2", "/sys/fs/cgroup", "cgroup2", 0)
	for _, dir := range []string{"/proc/sys/kernel", "/proc/sys/vm", "/proc/sys/fs"} {
		mount(dir, dir, "", unix.MS_BIND)
		mount("", dir, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY)
	}
	for name, value := range kubeletSettings { // the kubelet is shown plain files with its values
		file := filepath.Join("/run", filepath.Base(name))
		if err == nil {
			err = os.WriteFile(file, []byte(value+"\n"), 0o600)
		}
		mount(file, "/proc/sys/"+name, "", unix.MS_BIND)
	}
	mount("", "/", "", unix.MS_REC|unix.MS_SHARED) // only among the mounts of this namespace
	return errors.Join(err, ip("link set lo up"))
}

func canIsolate() error {
	if os.Getuid() != 0 {
		return errors.New("a real node needs root")
	}
	cgroup, err := ownCgroup()
	if err != nil {
		return err
	}
	probe := exec.Command("true")
	probe.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID}
	if err := errors.Join(unix.Access(cgroup, unix.W_OK), probe.Run()); err != nil {
		return fmt.Errorf("a real node needs a cgroup and namespaces of its own: %w", err)
	}
	return nil
}

// ownCgroup returns the directory of this process's cgroup of version 2.
func ownCgroup() (string, error) {
	memberships, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	_, path, found := strings.Cut("\n"+string(memberships), "\n0::")
	path, _, _ = strings.Cut(path, "\n")
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		var stat unix.Statfs_t
		if found && unix.Statfs(root, &stat) == nil && stat.Type == unix.CGROUP2_SUPER_MAGIC {
			return filepath.Join(root, path), nil
		}
	}
	return "", errors.New("a real node needs cgroups of version 2")
}

// removeCgroup removes a cgroup without processes, and those below it.
func removeCgroup(root string) error {
	var dirs []string
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			dirs = append(dirs, path)
		}
		return err
	})
	for _, dir := range slices.Backward(dirs) {
		err = errors.Join(err, os.Remove(dir))
	}
	return err
}

// ownLimits returns this process's oom_score_adj and limit of open files, which it may not improve.
func ownLimits() (oomScore int, openFiles uint64, err error) {
	var limit unix.Rlimit
	text, err := os.ReadFile("/proc/self/oom_score_adj")
	if err = errors.Join(err, unix.Getrlimit(unix.RLIMIT_NOFILE, &limit)); err != nil {
		return 0, 0, err
	}
	oomScore, err = strconv.Atoi(strings.TrimSpace(string(text)))
	return oomScore, limit.Max, err
}
