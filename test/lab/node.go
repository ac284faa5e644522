package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const (
	// kubeletVersion is that of conda-forge's kubelet, which may be three versions behind its API servers.
	kubeletVersion = "1.34"
	cniPlugins     = "/usr/lib/cni"
	nodeBridge     = "cni0"
	// NodeIP is the address at which pods reach a real node.
	NodeIP     = "10.213.0.1"
	podNetwork = "10.213.0.0/24"
	// RotateAfter is the size in bytes beyond which a real node rotates a container's log.
	RotateAfter = 64 << 10
)

// Node is a real node. Nothing is pulled, and resource limits have no effect. For a scheduler and
// Services, see [Node.StartControllers].
type Node struct {
	// Share is a directory that the pods of [Node.Run] have as /share.
	Share string
	// Kubeconfig is the kubelet's, from its next start on.
	Kubeconfig string

	lab                 *Lab
	kubelet, containerd *component
}

// MissingForNode says why this machine cannot run a real node, or returns nil.
func MissingForNode() error {
	if err := canIsolate(); err != nil {
		return err
	}
	for _, program := range append([]string{"containerd", "ctr", "runc", "ip", "iptables", "ldd", cniPlugins + "/bridge"}, imagePrograms...) {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("%w (on Debian, make suite NAME=node installs it)", err)
		}
	}
	return nil
}

func obtainKubelet(ctx context.Context, progress io.Writer) (string, error) {
	dir, err := Install(ctx, progress, "kubernetes-server="+kubeletVersion, "kubernetes-client="+kubeletVersion)
	if err != nil {
		return "", fmt.Errorf("obtain kubelet %s: %w", kubeletVersion, err)
	}
	return filepath.Join(dir, "bin", "kubelet"), nil
}

// startRealNode starts containerd and the kubelet, and waits until the node is Ready.
func (l *Lab) startRealNode(ctx context.Context) error {
	if !Isolated() {
		return errors.New("a real node would change this machine: call lab.Isolate first")
	}
	kubelet, err := obtainKubelet(ctx, l.log)
	if err != nil {
		return err
	}
	l.logf("starting containerd and kubelet %s…", kubeletVersion)
	n := &Node{lab: l, Share: l.path("pods", "share"), Kubeconfig: l.gatewayKubeconfig()}
	n.containerd = l.component("containerd", "containerd", func() []string { return []string{"--config=" + n.path("containerd.toml")} })
	n.kubelet = l.component("kubelet", kubelet, func() []string {
		return []string{
			"--config=" + n.path("kubelet.json"), "--kubeconfig=" + n.Kubeconfig, "--root-dir=" + n.path("kubelet"),
			"--hostname-override=" + nodeName(0), "--node-ip=" + NodeIP,
		}
	})
	l.Node = n
	if err := errors.Join(n.configure(), n.containerd.start()); err != nil {
		return err
	}
	layer, err := imageLayer()
	if err == nil {
		err = n.importImage(ctx, Image, layer, object{"Env": []string{"PATH=/bin"}, "Cmd": []string{"sleep", "2147483647"}})
	}
	if err != nil {
		return fmt.Errorf("build the node's image: %w", err)
	}
	account := object{"metadata": object{"name": "default"}, "automountServiceAccountToken": false} // no controller creates it
	if err := errors.Join(l.createObjects(ctx), l.Create(ctx, "/api/v1/namespaces/default/serviceaccounts", account), n.StartKubelet(ctx)); err != nil {
		return err
	}
	return n.kubelet.until(ctx, "the node to be Ready", func(ctx context.Context) error {
		return l.ready(ctx, "/api/v1/nodes/"+nodeName(0))
	})
}

func (n *Node) path(name string) string { return n.lab.path("pods", name) }

const containerdFormat = `version = 2
root = %q
disabled_plugins = [
  "io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs",
  "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs",
]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = %q
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {bin_dir = %q, conf_dir = %q}
`

// configure creates the node's bridge, and writes the files of containerd and the kubelet.
func (n *Node) configure() error {
	cert, key, err := n.lab.pki.serving("node", NodeIP)
	if err != nil {
		return err
	}
	oomScore, openFiles, err := ownLimits()
	if err != nil {
		return err
	}
	network, _ := json.Marshal(object{"cniVersion": "0.4.0", "name": "node", "plugins": []object{{ // plain data always encodes
		"type": "bridge", "bridge": nodeBridge, "isGateway": true,
		"ipam": object{"type": "host-local", "subnet": podNetwork, "dataDir": "/run/cni-ipam", "routes": []object{{"dst": "0.0.0.0/0"}}},
	}}})
	kubelet, _ := json.Marshal(object{
		"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
		"containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
		"tlsCertFile":              cert, "tlsPrivateKeyFile": key,
		"authentication": object{"x509": object{"clientCAFile": n.lab.CAFile()}, "webhook": object{"enabled": false}},
		"authorization":  object{"mode": "AlwaysAllow"},
		"podLogsDir":     n.path("logs"), "volumePluginDir": n.path("volume-plugins"), "resolvConf": "",
		"clusterDNS": []string{NodeIP}, "clusterDomain": "cluster.local",
		"containerLogMaxSize": fmt.Sprint(RotateAfter), "containerLogMaxFiles": 100, "containerLogMonitorInterval": "3s",
		// The rest keeps the kubelet from managing the machine's resources, or changing its settings.
		"cgroupsPerQOS": false, "enforceNodeAllocatable": []string{}, "localStorageCapacityIsolation": false,
		"evictionHard":                object{"memory.available": "0%", "nodefs.available": "0%", "imagefs.available": "0%"},
		"imageGCHighThresholdPercent": 100, "failSwapOn": false, "makeIPTablesUtilChains": false,
		"oomScoreAdj": oomScore, "maxOpenFiles": openFiles,
	})
	return errors.Join(
		os.Mkdir(n.Share, 0o700), os.Mkdir(n.path("cni"), 0o700), os.Mkdir(n.path("logs"), 0o700),
		os.WriteFile(n.path("cni/10-node.conflist"), network, 0o600),
		os.WriteFile(n.path("kubelet.json"), kubelet, 0o600),
		os.WriteFile(n.path("containerd.toml"), fmt.Appendf(nil, containerdFormat, n.path("containerd"), Image, cniPlugins, n.path("cni")), 0o600),
		ip("link add "+nodeBridge+" up type bridge"), ip("address add "+NodeIP+"/24 dev "+nodeBridge),
	)
}

func ip(args string) error { return runQuietly(exec.Command("ip", strings.Fields(args)...)) }

// KillKubelet kills the kubelet like kill -9, and waits until it has exited. Containers go on.
func (n *Node) KillKubelet() { n.kubelet.kill() }

// StartKubelet starts the kubelet, and waits until the API servers reach it.
func (n *Node) StartKubelet(ctx context.Context) error {
	if err := n.kubelet.start(); err != nil {
		return err
	}
	return n.kubelet.until(ctx, "the kubelet to answer", func(ctx context.Context) error {
		return n.lab.Do(ctx, http.MethodGet, "/api/v1/nodes/"+nodeName(0)+"/proxy/healthz/ping", nil, nil)
	})
}

// Pod is a pod in the namespace default with one container, which is named main.
type Pod struct {
	Name   string
	Script string // for BusyBox's sh
	// Restart has the container restarted when it ends. Stdin and TTY are for an attach.
	Restart, Stdin, TTY bool
}

// Run creates the pods, and waits until they are Ready.
func (n *Node) Run(ctx context.Context, pods ...Pod) error {
	const path = "/api/v1/namespaces/default/pods"
	for _, p := range pods {
		err := n.lab.Create(ctx, path, object{"metadata": object{"name": p.Name}, "spec": object{
			"nodeName": nodeName(0), "enableServiceLinks": false, "restartPolicy": map[bool]string{true: "Always", false: "Never"}[p.Restart],
			"volumes": []object{{"name": "share", "hostPath": object{"path": n.Share}}},
			"containers": []object{{
				"name": "main", "image": Image, "command": []string{"sh", "-c", p.Script}, "stdin": p.Stdin, "tty": p.TTY,
				"volumeMounts": []object{{"name": "share", "mountPath": "/share"}},
			}},
		}})
		if err != nil {
			return err
		}
	}
	for _, p := range pods {
		err := n.kubelet.until(ctx, "pod "+p.Name+" to be Ready", func(ctx context.Context) error { return n.lab.ready(ctx, path+"/"+p.Name) })
		if err != nil {
			return err
		}
	}
	return nil
}

// LogFiles returns the files in which the node keeps the log of a pod's container, the oldest
// first. life counts the container's restarts. Files whose name ends in .gz are compressed.
func (n *Node) LogFiles(pod string, life int) ([]string, error) {
	files, err := filepath.Glob(n.path(fmt.Sprintf("logs/default_%s_*/main/%d.log*", pod, life)))
	if len(files) > 1 { // the names of rotated files end in a time, so the current file sorts first
		files = append(files[1:], files[0])
	}
	return files, err
}
