package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/text/yamledit"
)

// Grown says how an installation was prepared for further hosts.
type Grown struct {
	Host *config.Host
	// Config is the path of the configuration file, and Backup that of its previous content.
	Config, Backup string
	// Changes describe what was added to the configuration.
	Changes  []string
	Warnings []string
}

// conversion is the state of [Grow].
type conversion struct {
	Grown
	paths     Paths
	old       *config.Configuration
	file      *yamledit.Document
	change    *filechange.Change
	authority *authority.Authority
}

// Grow prepares the installation in o.Layout for further hosts. The only other options that it uses are
// Host and Address. Existing certificates and listeners stay, so every kubeconfig keeps working.
func Grow(ctx context.Context, o Options) (r Grown, err error) {
	g := &conversion{paths: o.paths()}
	g.Config = g.paths.Config
	g.Backup = g.paths.Config + ".before"
	e, err := editConfig(ctx, g.Config)
	if err != nil {
		return r, err
	}
	defer e.finish()
	g.change = e.Change
	if os.Geteuid() != 0 { // only root can give a file away
		g.change.Owner = nil
	}
	g.old = e.Old
	g.file = e.Document
	if g.old.Host != nil {
		return r, fmt.Errorf("this machine is already the host %s of an installation: add others with kuberelay hosts add",
			g.old.Host.Name)
	}
	if err := g.determineHost(ctx, o); err != nil {
		return r, err
	}
	g.Warnings = loopbackWarnings(g.Host)
	defer func() {
		if err != nil {
			err = errors.Join(err, g.change.Undo())
		}
	}()
	if g.authority, err = authority.Load(o.Layout.Config); errors.Is(err, authority.ErrNoKey) {
		g.authority, err = createCA(g.change, o.Layout.Config)
	}
	if err != nil {
		return r, err
	}
	g.change.Public(g.paths.HostFile, encodeHost(g.Host))
	g.file.Root.Set("hostFile", strconv.Quote(g.paths.HostFile))
	if err := errors.Join(g.editListeners(), g.editGossip(), g.change.Err()); err != nil {
		return r, err
	}
	edited, err := g.file.Encode()
	if err == nil {
		_, err = config.Parse(edited, g.Config)
	}
	if err != nil {
		return r, fmt.Errorf("cannot adapt the configuration, and has changed nothing: %w", err)
	}
	backup := hostbundle.File{Name: filepath.Base(g.Backup), Secret: private(g.Config), Content: e.OldText}
	installFile(g.change, o.Layout.Config, backup)
	if g.change.Err() != nil {
		return r, g.change.Err()
	}
	if err := g.change.Replace([]filechange.Replacement{{Path: e.ConfigPath, Content: edited}}); err != nil {
		return r, err
	}
	return g.Grown, nil
}

// determineHost sets g.Host. A host that already uses gossip keeps its address and node name.
func (g *conversion) determineHost(ctx context.Context, o Options) (err error) {
	c := g.old.Gossip
	host, _ := splitAddress(cmp.Or(c.AdvertiseAddress, c.BindAddress))
	if _, err := parseAddress(host); err == nil {
		o.Address = cmp.Or(o.Address, host)
	}
	if g.Host, err = resolveHost(ctx, o.Host, o.Address, true); err != nil || !c.Enabled() {
		return err
	}
	g.Host.NodeName = c.NodeName
	if c.NodeName == "" {
		g.Host.NodeName, err = os.Hostname()
	}
	return err
}

// splitAddress splits host:port or host.
func splitAddress(address string) (host, port string) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address, ""
	}
	return host, port
}

// usePlaceholder replaces this host's name or address with {host} or {address}, in a host:port or host value.
func (g *conversion) usePlaceholder(value yamledit.Node) {
	if value.Node == nil {
		return
	}
	switch host, port := splitAddress(value.Value); {
	case host == g.Host.Address:
		value.SetText(strings.TrimSuffix("{address}:"+port, ":"))
	case strings.EqualFold(host, g.Host.Name):
		value.SetText(strings.TrimSuffix("{host}:"+port, ":"))
	case net.ParseIP(host).IsGlobalUnicast():
		g.Warnings = append(g.Warnings, fmt.Sprintf("the configuration has the address %s, which other hosts may not have: check it before you add one",
			value.Value))
	}
}

// editListeners advertises the listeners that clients on other machines can use, or adds one.
func (g *conversion) editListeners() error {
	list := g.file.Root.Field("listeners")
	advertised := false
	ports := []string(nil)
	for i := range g.old.Listeners {
		l := &g.old.Listeners[i]
		entry := list.Item(i)
		host, port := splitAddress(l.Address)
		if host != "127.0.0.1" || g.Host.Address == host {
			ports = append(ports, port)
		}
		g.usePlaceholder(entry.Field("address"))
		for j, name := range l.Hosts {
			if name == g.Host.Address || strings.EqualFold(name, g.Host.Name) {
				g.usePlaceholder(entry.Field("hosts").Item(j))
			}
		}
		if u, err := url.Parse(l.AdvertiseURL); err == nil && l.AdvertiseURL != "" {
			if !strings.EqualFold(u.Hostname(), g.Host.Name) {
				return fmt.Errorf("listener %s advertises the host %s: use --host=%[2]s, or change its advertiseURL",
					l.Name, u.Hostname())
			}
			port = cmp.Or(u.Port(), "443")
		} else if host == "systemd" || host == "unix" || isLoopback(host) || !g.hasHostCertificate(l) {
			continue
		} else {
			g.Changes = append(g.Changes, "advertiseURL for the listener "+l.Name)
		}
		advertised = true
		entry.Set("advertiseURL", strconv.Quote("https://{host}:"+port))
	}
	if !advertised {
		g.addListener(list, ports)
	}
	return nil
}

// hasHostCertificate reports whether a listener has a CA-issued certificate for this host's name.
func (g *conversion) hasHostCertificate(l *config.Listener) bool {
	if l.Mode != config.Shared || l.TLS == nil {
		return false
	}
	chain, err := authority.ReadChain(l.TLS.CertFile)
	return err == nil && !authority.SelfSigned(chain[0]) && chain[0].VerifyHostname(g.Host.Name) == nil
}

// addListener adds a listener for clients on other machines, at the first free port from 8443.
func (g *conversion) addListener(list yamledit.Node, taken []string) {
	port := 8443
	for slices.Contains(taken, strconv.Itoa(port)) {
		port++
	}
	dir := filepath.Dir(g.Config)
	c := configdir.Certificate{CertFile: filepath.Join(dir, "remote.crt"), KeyFile: filepath.Join(dir, "remote.key")}
	createCertificate(g.change, c, g.authority, g.Host)
	list.Add(fmt.Sprintf(`name: remote
mode: shared
cluster: %q
address: "{address}:%d"
advertiseURL: "https://{host}:%[2]d"
identify: [bearer, certificate]
tls: {certFile: %q, keyFile: %q, clientCAFile: %q}`, g.old.Listeners[0].Cluster, port, c.CertFile, c.KeyFile, g.paths.Authority))
	g.Changes = append(g.Changes, fmt.Sprintf("the listener remote at %s, for clients with a token or a certificate; it presents %s",
		net.JoinHostPort(g.Host.Address, strconv.Itoa(port)), filepath.Base(c.CertFile)))
}

// editGossip adds the gossip and relay settings that are missing.
func (g *conversion) editGossip() error {
	g.usePlaceholder(g.file.Root.Field("admin").Field("address"))
	g.usePlaceholder(g.file.Root.Field("admin").Field("metricsAddress"))
	text, err := render("gossip", g.paths)
	if err != nil {
		return err
	}
	fresh, err := yamledit.Parse(text)
	if err != nil {
		return err
	}
	section := g.file.Root.Field("gossip")
	section.Remove("nodeName")
	g.usePlaceholder(section.Field("bindAddress"))
	g.usePlaceholder(section.Field("advertiseAddress"))
	g.usePlaceholder(section.Field("relay").Field("bindAddress"))
	switch {
	case g.old.Gossip.Relay.Enabled():
		return nil
	case g.old.Gossip.Enabled():
		section.Put("relay", fresh.Root.Field("gossip").Field("relay"))
		g.Changes = append(g.Changes, "a relay at TCP port 7947")
	default:
		g.file.Root.Put("gossip", fresh.Root.Field("gossip"))
		g.change.Secret(g.paths.GossipKey, []byte(gossip.NewKey()+"\n"))
		g.Changes = append(g.Changes, "gossip at TCP and UDP port 7946, and a relay at TCP port 7947")
	}
	createCertificate(g.change, g.paths.relay(), g.authority, g.Host)
	return nil
}
