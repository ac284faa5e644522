// Package systemd tests the packages and units on hosts with a real systemd:
// Debian containers (systemd-nspawn) on a bridge, in a separate network
// namespace. The lab's API servers and the load run outside the hosts.
//
// It needs root, debootstrap and systemd-nspawn. If one is missing, the tests
// are skipped with a message.
package systemd
