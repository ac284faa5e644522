// Package setup sets up the hosts of a service.
//
// [Run] is kuberelay init: from an administrator's kubeconfig, it makes a service account without
// rights, the files that kuberelay serve needs, and the roles to apply. It copies no credential of
// the administrator. [AddCluster] does the same for a further cluster. [Grow] prepares an existing
// installation for further hosts, [Add] makes the bundle for one, and [Join] installs a bundle. Each
// does all of its work or leaves nothing behind.
package setup
