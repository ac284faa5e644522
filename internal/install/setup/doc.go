// Package setup sets up the hosts of an installation.
//
// [Run] is kuberelay init: from an administrator's kubeconfig, it makes a service account without
// permissions, the files that kuberelay serve needs, and the roles to apply. It copies no credential of
// the administrator. [AddCluster] does the same for a further cluster, and [RemoveCluster] undoes that.
// [AddUser], [ReissueUser] and [RemoveUser] change the users, and the credentials that are stored for them.
// [Grow] prepares an existing installation for further hosts, [Add] makes the bundle for one, [Sender] a
// later one, and [Join] installs a bundle. Each does all of its work or leaves nothing behind.
//
// The commands share three packages: configdir knows an installation's files, filechange writes them, and hostbundle
// is the format in which they reach other hosts.
//
// With [Options.OwnCredentials], [Run] instead keeps the kubeconfig's credential for health checks.
//
// [CheckLocalKubeconfig] compares the kubeconfig of a host's own users with its listeners, and [Renew] repairs it.
//
// If several hosts are tried on one machine, each with its own --dir, config.yaml names the first
// host's directory on all of them. Each host's host.yaml maps that directory to its own.
//
// If only the reload at the end of kuberelay clusters add fails, the command keeps its files and
// says so.
package setup
