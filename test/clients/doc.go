// Package clients runs other people's programs through kuberelay, on a real
// control plane: once through kuberelay proxy, and once through kuberelay serve
// with TLS, a token, impersonation and the default limits. While a program is at
// work, the API server that serves it is killed.
//
// The programs are configured by the recipes of docs/clients.md, which the tests
// read from that file, replacing its addresses with their own.
//
// The tests of kuberelay login follow docs/login.md in the same way. Their
// issuer is the npm package oidc-provider.
//
// With -short, only the tests run that need nothing but the lab and Debian's
// packages, which hack/clients.sh installs. programs_test.go says where the
// other programs come from.
package clients
