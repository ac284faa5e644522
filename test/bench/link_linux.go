package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

const linkDevice = "distant"

// newNamespace returns the attributes of a process that may configure a network namespace of its own.
func newNamespace() *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET}
	if os.Getuid() != 0 {
		attr.Cloneflags |= unix.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	return attr
}

// openLink sets up loopback and the route to linkHost in a new network namespace.
func openLink(ctx context.Context, rate int) (io.Closer, error) {
	device, err := openTUN(linkDevice)
	if err != nil {
		return nil, fmt.Errorf("create a device with /dev/net/tun: %w", err)
	}
	// Every kernel has Reno. Its slow start does not react to jitter, as that of CUBIC and BBR does.
	ip := exec.CommandContext(ctx, "ip", "-batch", "-")
	ip.Stdin = strings.NewReader(fmt.Sprintf(`link set lo up
link set %[1]s txqueuelen %[2]d up
route add %[3]s dev %[1]s src 127.0.0.1 congctl reno
`, linkDevice, linkQueue, linkHost))
	if out, err := ip.CombinedOutput(); err != nil {
		device.Close()
		return nil, fmt.Errorf("set up the network with iproute2: %w: %s", err, out)
	}
	for _, setting := range []string{
		"conf/" + linkDevice + "/route_localnet", // 127.0.0.1 may use the device
		"tcp_no_metrics_save",                    // no proxy inherits the TCP state of another
	} {
		if err := os.WriteFile("/proc/sys/net/ipv4/"+setting, []byte("1"), 0o600); err != nil {
			device.Close()
			return nil, err
		}
	}
	go reflectPackets(device, rate)
	return device, nil
}

// openTUN creates a device on which each read or write is a virtio_net_hdr and an IP packet.
// Segmentation offload keeps the link from competing with the proxies for CPU.
func openTUN(name string) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	if err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err == nil {
		err = unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4)
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil // it cannot be polled before the ioctl
}
