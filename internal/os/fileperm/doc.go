// Package fileperm holds the one rule for files that decide what kuberelay does:
// its configuration and state, credentials, certificate authorities, programs.
//
// Anyone who can write one of them can make kuberelay run programs, grant
// access to anyone or lift a revocation. So each must be a regular file that is
// owned by root or by the user that this process runs as, and that no other
// user can write. Only its owner may read a secret. The directories and symlinks
// on the way to a program, to the configuration, or to a file that kuberelay writes must
// satisfy the same rule. In a pod, the process's own groups count as its user: see [Others].
package fileperm
