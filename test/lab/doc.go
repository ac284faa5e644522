// Package lab runs a real Kubernetes control plane on one machine: one etcd,
// several kube-apiservers that share it, and kwok instead of kubelets. Nodes
// become Ready and pods Running; exec, logs, attach, debug and port-forward work. As root
// on Linux, a lab can have a real [Node] instead, and [StartStacked] gives each API server its own etcd
// member.
//
// Kubernetes is built from Go modules (see [Binaries]); other versions are taken
// from envtest's assets or from conda-forge (see [Options]). Everything runs as
// child processes with files in one directory. Each API server can be killed, frozen,
// restarted or cut off with one call, so that a test states what fails, not
// how:
//
//	l, err := lab.Start(ctx, lab.Options{Log: os.Stderr})
//	...
//	defer l.Close()
//	l.Servers[1].Kill()         // as kill -9: connections reset, port refused
//	l.Servers[2].Blackhole()    // packets vanish in both directions
//	l.Servers[1].Restart(ctx)   // same port, returns when /readyz is 200
//	l.Servers[0].RestartAs(ctx, "1.34")
//
// Several labs can run on one machine at the same time. Tests may share a lab
// if they restore what they break; its methods are safe for concurrent use.
// When the process that started a lab dies, its children die with it.
package lab
