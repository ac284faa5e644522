package config

import (
	"context"
	"path/filepath"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/relay"
)

const relayField = "gossip.relay"

// checkRelayFiles checks the permissions and contents of the relay's files.
func (c *Configuration) checkRelayFiles(p *problems) {
	files := c.Gossip.Relay
	usable := p.addSecretFile(relayField+".keyFile", files.KeyFile)
	for _, f := range []struct{ field, path string }{{".certFile", files.CertFile}, {".caFile", files.CAFile}} {
		if !filepath.IsAbs(f.path) {
			usable = false // not set, or reported elsewhere
		} else if err := fileperm.ReadablePublic(f.path); err != nil {
			usable = false
			p.add(relayField+f.field, err)
		}
	}
	if usable {
		_, err := relay.Load(c.Gossip)
		p.addFields(relayField, err)
	}
}

// checkRelayStart checks that this host has the relay's address, and that peers accept its
// certificate today.
func (c *Configuration) checkRelayStart(ctx context.Context, p *problems) {
	address := c.Gossip.Relay.BindAddress
	if address == "" {
		return
	}
	if !p.has(relayField+".bindAddress") && !strings.HasPrefix(address, inheritedPrefix) {
		_, err := listen.Probe(ctx, address)
		p.add(relayField+".bindAddress", err)
	}
	if s, err := relay.Load(c.Gossip); err == nil { // else it is reported elsewhere
		p.add(relayField+".certFile", s.Current(time.Now()))
	}
}
