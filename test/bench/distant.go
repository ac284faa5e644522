package main

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/distance"
)

const (
	// roundTrip is the distance of a distant cluster.
	roundTrip = 100 * time.Millisecond
	// pluginTime is how long the credential plugin takes.
	pluginTime = 500 * time.Millisecond
)

// distantWithPlugin is distant, and the kubeconfig's token comes from an exec plugin.
func (e environment) distantWithPlugin() (environment, error) {
	const version = "client.authentication.k8s.io/v1"
	script := fmt.Sprintf(`sleep %v; echo '{"apiVersion":%q,"kind":"ExecCredential","status":{"token":%q}}'`, pluginTime.Seconds(), version, token)
	e.user = fmt.Sprintf("exec: {apiVersion: %s, interactiveMode: Never, command: sh, args: [-c, %q]}", version, script)
	return e.distant()
}

// distant returns an environment whose only origin is the first one, a round trip away. The caller
// stops the origins.
func (e environment) distant() (environment, error) {
	addr, stop, err := distance.Open(e.origin.addrs[0], roundTrip)
	if err != nil {
		return e, err
	}
	return e.withOriginAt(addr, stop)
}

// withOriginAt returns an environment whose only origin is the first one, at another address.
func (e environment) withOriginAt(addr string, stop func()) (_ environment, err error) {
	e.near = new(e)
	e.origin, e.origins = &origins{addrs: []string{addr}, ca: e.origin.ca, certFile: e.origin.certFile, stop: stop}, 1
	e.kubeconfig = filepath.Join(e.dir, "kubeconfig-distant")
	if err = e.writeKubeconfig(); err != nil {
		stop()
	}
	return e, err
}
