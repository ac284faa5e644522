package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
)

// ObtainControllers installs the programs of [Node.StartControllers], which has no network to do so.
func ObtainControllers(ctx context.Context, progress io.Writer) (kubernetes, coreDNS string, err error) {
	kubelet, err := obtainKubelet(ctx, progress)
	if err != nil {
		return "", "", err
	}
	dir, err := Install(ctx, progress, "coredns=1.8.4")
	return filepath.Dir(kubelet), filepath.Join(dir, "bin", "coredns"), err
}

const corefileFormat = `. {
  bind %s
  kubernetes cluster.local {
    kubeconfig %s
  }
}
`

// StartControllers runs what StatefulSets and Services need, until stop is called: the controller
// manager, the scheduler, kube-proxy and CoreDNS. Meanwhile the API servers' endpoints are those that
// pods can reach. Nothing provisions volumes or load balancers.
func (n *Node) StartControllers(ctx context.Context) (stop func() error, err error) {
	l, kubeconfig := n.lab, "--kubeconfig="+n.lab.gatewayKubeconfig()
	kubernetes, coreDNS, err := ObtainControllers(ctx, l.log)
	if err != nil {
		return nil, err
	}
	var own, exposed []string
	var undo []func()
	stop = func() error {
		for _, f := range undo {
			f()
		}
		return l.PublishEndpoints(context.WithoutCancel(ctx), own...)
	}
	for _, s := range l.Servers {
		if own = append(own, s.Address()); s.State() != Running {
			continue
		}
		address, closeDoor, err := s.Expose(NodeIP)
		if err != nil {
			return nil, err
		}
		exposed, undo = append(exposed, address), append(undo, closeDoor)
	}
	err = errors.Join(
		l.PublishEndpoints(ctx, exposed...),
		ip("route replace 10.96.0.0/16 dev "+nodeBridge), // for this namespace's own calls to Services
		os.WriteFile(n.path("Corefile"), fmt.Appendf(nil, corefileFormat, NodeIP, l.gatewayKubeconfig()), 0o600),
		// The controller that would remove the taint would also evict pods when a test kills the kubelet.
		runQuietly(exec.CommandContext(ctx, l.Paths.Kubectl, kubeconfig, "--cache-dir="+l.path("cache"), "patch", "node", nodeName(0), `--patch={"spec":{"taints":null}}`)),
	)
	for program, args := range map[string][]string{
		kubernetes + "/kube-controller-manager": {
			kubeconfig, "--leader-elect=false", "--secure-port=0", "--root-ca-file=" + l.CAFile(),
			"--controllers=statefulset,endpointslice,disruption,persistentvolume-binder,root-ca-cert-publisher,clusterrole-aggregation",
		},
		kubernetes + "/kube-scheduler": {kubeconfig, "--leader-elect=false", "--secure-port=0"},
		kubernetes + "/kube-proxy": { // the zeros keep it from changing the machine's settings
			kubeconfig, "--hostname-override=" + nodeName(0), "--cluster-cidr=" + podNetwork,
			"--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0", "--oom-score-adj=0",
		},
		coreDNS: {"-conf=" + n.path("Corefile")},
	} {
		c := l.component(filepath.Base(program), program, func() []string { return args })
		err, undo = errors.Join(err, c.start()), append(undo, c.kill)
	}
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	return stop, nil
}
