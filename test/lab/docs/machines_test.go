package docs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// service is the document that takes place on several machines.
const service = "docs/hosts.md"

// machineNames are the machines of that document, in the order of their addresses from 10.2.0.1.
// Its commands are typed on the first unless a block says otherwise. gateway already runs kuberelay
// for its own users.
var machineNames = []string{"bastion-1", "bastion-2", "bastion-3", "gateway", "laptop"}

// machines each have their own network, /etc, /run, /var/log and /var/lib, and the package's user.
// The programs in testdata/bin stand in for ssh, scp, sudo and systemctl.
type machines struct {
	box     *sandbox
	dir     string // has a directory for each machine, with its home, root and pid
	bin     string
	holders []*exec.Cmd // each keeps one machine's namespaces
}

const connectMachine = `
ip link add "veth$3" type veth peer name eth0 netns "$2"
ip link set "veth$3" master br0 up
nsenter --target "$2" --net --mount bash -euc '
ip link set lo up
ip address add "10.2.0.$2/24" dev eth0
ip link set eth0 up
ip route add default via 10.2.0.254
for dir in /etc /run /var/log /var/lib; do
	mkdir -p "$1/root$dir"
	cp -a "$dir/." "$1/root$dir"
	rm -rf "$1/root$dir/kuberelay"
	mount --bind "$1/root$dir" "$dir"
done
echo kuberelay:x:990:990::/var/lib/kuberelay:/usr/sbin/nologin >>/etc/passwd
rm /etc/hosts
cp "$1/../hosts" /etc/hosts' bash "$1" "$3"`

// start starts the machines.
func (m *machines) start(ctx context.Context) (err error) {
	if m.dir, err = os.MkdirTemp(m.box.dir, "machines"); err != nil {
		return err
	}
	if m.bin, err = filepath.Abs("testdata/bin"); err != nil {
		return err
	}
	hosts := "127.0.0.1 localhost\n"
	for i, name := range machineNames {
		hosts += fmt.Sprintf("10.2.0.%d %s.example.org %[2]s.example.net\n", i+1, name)
		err = errors.Join(err, os.MkdirAll(m.path(name, "home"), 0o755))
	}
	if err = errors.Join(err, os.Chmod(m.dir, 0o755), os.WriteFile(filepath.Join(m.dir, "hosts"), []byte(hosts), 0o644),
		bash(ctx, m.dir, "ip link add br0 address 02:00:00:00:00:01 type bridge; ip address add 10.2.0.254/24 dev br0; ip link set br0 up")); err != nil {
		return err
	}
	for i, name := range machineNames {
		holder := exec.Command("sleep", "infinity")
		holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
		if err := holder.Start(); err != nil {
			return err
		}
		m.holders = append(m.holders, holder)
		pid := strconv.Itoa(holder.Process.Pid)
		if err := errors.Join(os.WriteFile(m.path(name, "pid"), []byte(pid), 0o644), bash(ctx, m.dir, connectMachine, m.path(name), pid, strconv.Itoa(i+1))); err != nil {
			return err
		}
	}
	return m.lendKubeconfig()
}

// lendKubeconfig puts an administrator's kubeconfig on the first machine, unless it is still there.
func (m *machines) lendKubeconfig() error {
	err := os.Link(filepath.Join(m.box.home("root"), ".kube", "config"), m.path(machineNames[0], "home", "admin.kubeconfig"))
	if errors.Is(err, os.ErrExist) {
		return nil
	}
	return err
}

func (m *machines) path(name string, below ...string) string {
	return filepath.Join(append([]string{m.dir, name}, below...)...)
}

// terminal opens root's shell on a machine.
func (m *machines) terminal(name string) (*shell, error) {
	if !slices.Contains(machineNames, name) {
		return nil, fmt.Errorf("there is no machine %s: want one of %s", name, strings.Join(machineNames, ", "))
	}
	s, err := m.box.terminal("root", name)
	if err != nil {
		return nil, err
	}
	_, err = s.ask(fmt.Sprintf("export MACHINES=%q PATH=%q:$PATH\nexec ssh %s bash --norc --noprofile\nset -m; echo >&3", m.dir, m.bin, name))
	if err != nil || name != "gateway" {
		return s, err
	}
	c, err := s.run("kuberelay init --users=alice >roles.yaml && kubectl apply -f roles.yaml && systemctl start kuberelay")
	if err != nil {
		return nil, fmt.Errorf("set up gateway: %w\n%s", err, c.printed().clipped(2000))
	}
	return s, nil
}

// replace kills a machine's kuberelay, and removes all its files.
func (m *machines) replace(ctx context.Context, name string) error {
	return bash(ctx, m.path(name), `kill -KILL "$(cat service)"; rm -r service root/{etc,run,var/log,var/lib}/kuberelay`)
}

// logs returns what kuberelay has logged on each machine, for a failure message.
func (m *machines) logs() (text string) {
	for _, name := range machineNames {
		if log, err := os.ReadFile(m.path(name, "journal")); err == nil {
			text += "\nkuberelay on " + name + ":\n" + clip(string(log), 1500)
		}
	}
	return text
}

func (m *machines) stop(ctx context.Context) (err error) {
	for i, holder := range m.holders {
		err = errors.Join(err, bash(ctx, m.dir, `MACHINE=$1 "$2/systemctl" stop kuberelay; ip link delete "veth$3"`, m.path(machineNames[i]), m.bin, strconv.Itoa(i+1)), holder.Process.Kill())
		_ = holder.Wait() // it was killed
	}
	return errors.Join(err, bash(ctx, m.dir, "ip link delete br0"))
}
