// Package daemon builds the parts of kuberelay from a Configuration, connects them, and runs
// them: [New], [Daemon.Start], [Daemon.Reload], [Daemon.Stop].
//
// A program can embed it. A daemon handles no signals, logs only to [Options].Log, and has a
// registry of metrics of its own. Several daemons can run in one process, and share one thing: each
// of them logs and counts every recovered panic of the process.
//
// The package has only life cycle and wiring; the rules are in the packages below it. wire.go builds
// the parts of a daemon. Each part owns its state, and none refers back to the daemon:
//
//   - base: the options, logs, metrics, background work and current generation, which all parts use
//   - clients: who may do what through shared listeners
//   - decisions: drains, revocations and grants on request
//   - host: gossip, the relay, and what clients learn about the hosts of a service
//   - reloader: builds each generation with the factories, and retires the one before
//   - files: the files and sockets in use
//   - statusReporter: the status document, and the metrics that are computed at each scrape
//   - operators: the admin server and the control socket
package daemon
