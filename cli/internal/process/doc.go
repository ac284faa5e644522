// Package process is the process around a daemon, for kuberelay proxy and serve: its log, signals and traces,
// the notifications to systemd, and the deadline of its exit.
package process
