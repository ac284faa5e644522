// Package source implements the credential sources: token files, client certificates, client-go's exec
// plugins and auth providers, the users of kubeconfigs, and the TokenRequest API. A source obtains a
// credential when it is called, and caches nothing: package auth does the caching and renewal.
//
// The exec plugins' protocol and the legacy auth providers come from client-go. This package runs the
// plugins itself, because client-go runs them without a timeout (kubernetes/kubernetes#108849).
//
// Errors quote nothing of a file's content, a plugin's output or a server's response.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package source
