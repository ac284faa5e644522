// Package hostupdate is kuberelay hosts update: it brings the other hosts of an installation up to date with the
// host with the CA key.
//
// It first asks each host which updates it has taken, and stops if this host lacks one. It then pipes a bundle to
// kuberelay renew on each host, over the system's ssh, so a host of any release that has that command can be updated.
// That host decides what it keeps. Bundles stay in memory. Gossip only tells which hosts are removed, and whether they agree afterwards: whoever has
// the gossip key can claim to be a host, so only the host file says who gets secrets.
package hostupdate
