// Package source has the places that credentials come from: token files, client
// certificates, client-go's exec plugins and auth providers, the users of kubeconfigs, and
// the TokenRequest API. It obtains a credential when it is called, and remembers none:
// package auth keeps them fresh.
//
// Kubeconfig loading, the exec plugins' protocol and the legacy auth providers are
// client-go's. Running the plugins is not: client-go runs them without a timeout
// (kubernetes/kubernetes#108849).
//
// Errors quote nothing of a file's content, a plugin's output or a server's answer.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package source
