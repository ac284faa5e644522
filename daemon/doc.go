// Package daemon builds the parts of kuberelay from a Configuration, connects them, and runs
// them: [New], [Daemon.Start], [Daemon.Reload], [Daemon.Stop].
//
// A program can embed it. A daemon handles no signals, logs only to [Options].Log, and has a
// registry of metrics of its own. Several daemons can run in one process, and share one thing: each
// of them logs and counts every recovered panic of the process.
//
// The package is life cycle and wiring; the rules are in the packages below it. The wire files make
// the parts and give them funcs to reach each other, so that no part refers to the daemon.
// generation.go decides which parts a reload keeps, and reload.go and stop.go how the others end.
package daemon
