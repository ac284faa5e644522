// Package crl reads certificate revocation lists (RFC 5280, section 5) and says which
// certificates of clients they revoke. It contacts nobody: the lists come from a file.
//
// Versions 1 and 2 are read. Delta lists, indirect lists and lists for only some reasons are
// refused. So is a certificate that names only other distribution points than the list's.
package crl
