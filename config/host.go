package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// Host is the content of the file that [Configuration.HostFile] names: the settings that differ
// between the hosts of an installation.
type Host struct {
	// Name is the DNS name or IP address at which clients reach this host. It replaces {host}.
	Name string `yaml:"name"`

	// Address is the IP address at which peers reach this host. It replaces {address}.
	Address string `yaml:"address"`

	// NodeName is the default of gossip.nodeName. Default: Name, with dashes for colons.
	NodeName string `yaml:"nodeName"`

	// Peers are added to gossip.peers, with this host's own gossip port.
	Peers []HostPeer `yaml:"peers"`

	// Directories are those that have another path on this host than in the configuration file.
	Directories []HostDirectory `yaml:"directories"`

	// Path is the file's own.
	Path string `yaml:"-"`

	sections map[string]string // see [textHashes]
}

// HostPeer is another host of the installation.
type HostPeer struct {
	// Name is the peer's [Host.Name].
	Name string `yaml:"name"`

	// Address is the peer's [Host.Address].
	Address string `yaml:"address"`
}

// HostDirectory maps a directory in the configuration file to its path on this host.
type HostDirectory struct {
	// From is the directory's path in the configuration file.
	From string `yaml:"from"`

	// To is the directory's path on this host.
	To string `yaml:"to"`
}

// Node returns the host's name in gossip.
func (h *Host) Node() string { return cmp.Or(h.NodeName, strings.ReplaceAll(h.Name, ":", "-")) }

// Expand replaces {host}, {address} and the mapped directories in text with this host's values.
func (h *Host) Expand(text []byte) []byte {
	pairs := []string{
		"{host}:", net.JoinHostPort(h.Name, ""), "{host}", h.Name,
		"{address}:", net.JoinHostPort(h.Address, ""), "{address}", h.Address,
	}
	for _, d := range h.Directories {
		pairs = append(pairs, d.From+"/", d.To+"/")
	}
	return []byte(strings.NewReplacer(pairs...).Replace(string(text)))
}

// unmapDirectories reverses the directory mapping in an encoded section, so that hosts with different
// directories get the same hashes. h may be nil.
func (h *Host) unmapDirectories(encoded []byte) []byte {
	if h != nil {
		for _, d := range h.Directories {
			encoded = bytes.ReplaceAll(encoded, []byte(d.To+"/"), []byte(d.From+"/"))
		}
	}
	return encoded
}

// ReadHost reads the hostFile of the configuration file at configPath. The error is [Problems].
func ReadHost(hostFile, configPath string) (*Host, error) {
	return readHost(hostFile, configPath, false)
}

// readHost is like [ReadHost]. If withFiles is true, it also checks the file's permissions.
func readHost(hostFile, configPath string, withFiles bool) (*Host, error) {
	h := &Host{Path: filepath.Join(filepath.Dir(configPath), filepath.Base(hostFile))}
	if _, err := os.Stat(h.Path); err != nil {
		h.Path = hostFile
	}
	data, err := strictyaml.ReadFile(h.Path)
	if errors.Is(err, fs.ErrPermission) {
		return nil, strictyaml.Problems{{File: configPath, Path: "hostFile", Err: fileperm.DeniedPublic(h.Path, err)}}
	}
	if err != nil {
		return nil, strictyaml.Problems{{File: configPath, Path: "hostFile",
			Err: fmt.Errorf("%w: kuberelay init --host and kuberelay join write it; keep it beside a copy of the configuration, or check the copy with kuberelay check --file-only", err)}}
	}
	if withFiles {
		if data, err = read(h.Path); err != nil {
			return nil, strictyaml.Problems{{File: h.Path, Err: err}}
		}
	}
	document, err := strictyaml.Decode(data, h)
	found, _ := errors.AsType[strictyaml.Problems](err)
	if err == nil {
		found = h.validate()
		for _, p := range found {
			p.Line, p.Column = document.Position(p.Path)
		}
	}
	for _, p := range found {
		p.File = h.Path
	}
	return h, found.OrNil()
}

// plainPath matches the paths that mean the same in every style of YAML and in JSON.
var plainPath = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(/[-\w.@+=~]+)+$`) })

// validate checks the host file. Its values are substituted into the configuration's text, so they
// must not contain YAML syntax.
func (h *Host) validate() strictyaml.Problems {
	var p problems
	check := func(field, name, address string) {
		if ip, err := netip.ParseAddr(name); (err != nil || ip.Zone() != "") && wire.CheckName(name) != nil {
			p.add(field+"name", fmt.Errorf("%q: want a DNS name or an IP address", shorten(name)))
		}
		if ip, err := netip.ParseAddr(address); err != nil || ip.Zone() != "" || ip.IsUnspecified() {
			p.add(field+"address", fmt.Errorf("%q: want an IP address", shorten(address)))
		}
	}
	check("", h.Name, h.Address)
	for i, peer := range h.Peers {
		check(fmt.Sprintf("peers[%d].", i), peer.Name, peer.Address)
	}
	if h.NodeName != "" {
		p.add("nodeName", wire.CheckName(h.NodeName))
	}
	for i, d := range h.Directories {
		if !plainPath().MatchString(d.From) || !plainPath().MatchString(d.To) {
			p.add(fmt.Sprintf("directories[%d]", i),
				fmt.Errorf("%q and %q: want absolute paths of letters, digits and -_.@+=~",
					shorten(d.From), shorten(d.To)))
		}
	}
	return strictyaml.Problems(p)
}

// complete adds the host's node name and peers to a gossip section. h may be nil.
func (h *Host) complete(g *gossip.Config) {
	if h == nil || !g.Enabled() {
		return
	}
	g.NodeName = cmp.Or(g.NodeName, h.Node())
	_, port, err := transport.SplitHostPort(cmp.Or(g.AdvertiseAddress, g.BindAddress))
	if err != nil || port == 0 {
		port = transport.DefaultPort
	}
	g.PeerNames = make(map[string]string, len(h.Peers))
	for _, peer := range h.Peers {
		address := net.JoinHostPort(peer.Address, strconv.Itoa(int(port)))
		g.Peers = append(g.Peers, address)
		g.PeerNames[address] = (&Host{Name: peer.Name}).Node()
	}
}
