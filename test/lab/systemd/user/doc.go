// Package user tests kuberelay autostart with a real systemd user manager, kubectl and API
// server. The manager runs in a mount namespace and a cgroup of its own, which needs root.
package user
