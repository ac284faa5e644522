// Package sdnotify reports the state of the process to the service manager
// (systemd), as described in sd_notify(3): that it is ready, reloading or
// stopping, a status line, and, as long as the data path responds, the
// watchdog's keep-alive.
package sdnotify
