// Package setup sets up the hosts of an installation.
//
// [Run] is kuberelay init: from an administrator's kubeconfig, it makes a service account without
// permissions, the files that kuberelay serve needs, and the roles to apply. It copies no credential of
// the administrator. [AddCluster] does the same for a further cluster, and [RemoveCluster] undoes that.
// [AddUser], [ReissueUser] and [RemoveUser] change the users, and the credentials that are stored for them.
// [Grow] prepares an existing installation for further hosts, [Add] makes the bundle for one, [Sender] a
// later one, and [Join] installs a bundle. Each does all of its work or leaves nothing behind.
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
//
// # Removing a user
//
// The policy read-only that users add wrote is removed with its last user, unless it was edited. The command warns
// if health checks still use a credential of the user, and refuses while an approver is named client:NAME. A
// certificate counts as revoked if its own name is revoked without --for, or its CA is replaced; the daemon has to
// run for the command to see that. A revocation of the user stays, and users add says how to lift it.
//
// # Renewal
//
// Tokens of service accounts that kuberelay did not create are kept, with a warning. If renew cannot replace
// kuberelay's own token, or add the cluster's next CA, it renews the rest and exits with 1. It keeps the cluster's
// address, the egress proxy and tls-server-name, and can be repeated after it was killed.
//
// # The local users' kubeconfig
//
// renew sets the CA or tls-server-name that kuberelay kubeconfig would write, a changed server or --socket, and the
// port of a cluster's own listener. It deletes the entry and contexts of a deleted cluster, and adds a context for
// a new one that a Unix user may use, unless the only port for it is another cluster's. It keeps current-context
// even if it deletes that context, so that no command goes to another cluster by surprise. It also keeps other
// edits, entries that lead to other machines or programs, and entries that it cannot repair.
//
// # What commands keep
//
// The owner and group are kept unless only root could set them. Comments inside a removed entry are lost. An alias
// is written out if the change would otherwise reach it, or its anchor. Without --with-config, a bundle still
// replaces the token in the operator's own tokenFile, but never an unexpired token with an expired one. The backup
// config.yaml.before is private if config.yaml is. A file is not deleted while another instance's configuration in
// the same directory uses it. An edit that is made while a command runs stays. The command either builds on it, or
// names the file and rolls its own edits back. A command that cannot print its roles or its bundle also rolls back.
// Once the files are written, a closed output is not a failure.
//
// # Copies of the configuration
//
// A configuration in the same directory with the same admin.controlSocket counts as a copy, and not as another
// instance, unless it is named config.yaml.
package setup
