// Package openwork says when requests and streams leave an API server that is not DOWN.
//
// Watches that can be resumed move as soon as the server is worse than a healthy one. Other watches and passthrough
// connections end only once it has stayed worse than a steadily healthy one, because their clients notice that.
//
//	the server            worse                   has stayed worse
//	is unresponsive       an overdue probe        3.3 s without data; only passthrough connections end
//	has lost etcd         a failed etcd check     for 4.4 s
//	fails storage reads   a failed storage test   a second one, or one that has timed out
//	has lost its KMS      a failed check for 10 s for 20 s
//
// Package health measures the first two rows. Followed logs, exec sessions and writes always stay: the first two
// need neither etcd nor a key, and another server may not reach their kubelet.
package openwork
