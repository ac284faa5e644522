package gossip

// This file has the released names for what is declared elsewhere. Only other programs use them.

import (
	"github.com/kuberelay/kuberelay/gossip/join"
	"github.com/kuberelay/kuberelay/gossip/transport"
)

// DefaultPort is the port of an address that names none.
//
// Deprecated: Use [transport.DefaultPort].
const DefaultPort = transport.DefaultPort

// Resolver looks up addresses and peers.
//
// Deprecated: Use [join.Resolver].
type Resolver = join.Resolver

// SetConfiguration calls the method of the same name.
//
// Deprecated: Use [Mesh.SetConfiguration].
func SetConfiguration(m *Mesh, c Configuration) { m.SetConfiguration(c) }

// ConfigurationOf calls the method of the same name.
//
// Deprecated: Use [Mesh.ConfigurationOf].
func ConfigurationOf(m *Mesh, node string) Configuration { return m.ConfigurationOf(node) }
