// Package oidc tests what docs/identity-providers.md says: it compares kuberelay with
// kube-apiserver's own OpenID Connect authenticator, over random tokens.
//
//	go test -seed=17 -tokens=100000
package oidc
