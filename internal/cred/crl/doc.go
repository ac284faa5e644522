// Package crl reads certificate revocation lists (RFC 5280, section 5) and says which client
// certificates they revoke. It makes no network requests: the lists come from a file.
//
// Versions 1 and 2 are read. Delta lists, indirect lists and lists for only some reasons are refused. So
// is a certificate whose distribution points do not include the list's.
package crl
