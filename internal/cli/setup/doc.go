// Package setup is kuberelay init: from an administrator's kubeconfig, it makes a service account
// without rights, the files that kuberelay serve needs, and the roles to apply. It leaves all of
// that or nothing, and copies no credential of the administrator.
package setup
