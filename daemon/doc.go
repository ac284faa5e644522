// Package daemon runs kuberelay, a highly available proxy for Kubernetes API servers, inside a Go
// program.
//
// Pass a [config.Configuration] to [New], and call [Daemon.Start] to begin serving. [Daemon.Addr]
// returns a listener's address, and [Daemon.Reload] applies a new configuration. Call [Daemon.Stop]
// to shut down, even if Start has failed. The package example is a complete program.
//
// The example's listener does not authenticate its clients: every user and process on the machine can
// connect to its port, and use the cluster's credential. To prevent that, use a Unix socket or a shared
// listener.
//
// A daemon makes its own connections. It ignores WrapTransport, Transport and Dial of a rest.Config, and
// logs a warning if one is set. To impersonate a user, set Impersonate; to dial, set [Options.Dial].
//
// A daemon installs no signal handlers, logs only to [Options.Log], and has its own metrics
// registry, so several can run in one process. Recovered panics are process-wide: every daemon logs
// and counts all of them.
//
// # Implementation
//
// This package contains only life cycle and wiring. wire.go builds the following components. Each
// owns its state, and none refers back to the daemon:
//
//   - base: the shared options, logs, metrics, background tasks and current generation (the objects
//     built from one configuration)
//   - clients: authentication and authorization on shared listeners
//   - decisions: drains, revocations and access requests
//   - host: gossip, the relay, and the list of kuberelay hosts that clients discover
//   - reloader: builds each generation, and retires the previous one
//   - files: the files and sockets in use
//   - statusReporter: the status document, and the metrics that are computed at each scrape
//   - operators: the admin server and the control socket
package daemon
