package peering

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// SetConfiguration calls a method of m.
//
// Deprecated: Use [Mesh.SetConfiguration].
func SetConfiguration(m *Mesh, c gossip.Configuration) { m.SetConfiguration(c) }

// Hosts calls a method of m.
//
// Deprecated: Use [Mesh.Serving].
func Hosts(m *Mesh, listener, own string) hosts.List { return m.Serving(listener, own) }

// AwaitDecisions calls a method of m.
//
// Deprecated: Use [Mesh.AwaitDecisions].
func AwaitDecisions(ctx context.Context, m *Mesh) { m.AwaitDecisions(ctx) }

// Uninformed calls a method of m.
//
// Deprecated: Use [Mesh.Uninformed].
func Uninformed(m *Mesh, started time.Time) bool { return m.Uninformed(started) }

// Remove calls a method of m.
//
// Deprecated: Use [Mesh.Remove].
func Remove(m *Mesh, host string, on bool, added []Added) (admin.HostRemoval, error) {
	return m.Remove(host, on, added)
}

// IsRemoved calls a method of m.
//
// Deprecated: Use [Mesh.IsRemoved].
func IsRemoved(m *Mesh) bool { return m.IsRemoved() }

// RemovedURLs calls a method of m.
//
// Deprecated: Use [Mesh.RemovedURLs].
func RemovedURLs(m *Mesh) []string { return m.RemovedURLs() }
