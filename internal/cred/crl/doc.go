// Package crl reads certificate revocation lists (RFC 5280, section 5) and says which
// certificates of clients they revoke. It contacts nobody: the lists come from a file.
package crl
