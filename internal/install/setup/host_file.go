package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/yamledit"
)

// encodeHost returns the content of a host file.
func encodeHost(h *config.Host) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, `# Settings for this host only. Do not copy this file to another host.
name: %q    # where clients reach this host
address: %q    # where the other hosts reach it
`, h.Name, h.Address)
	if h.NodeName != "" {
		fmt.Fprintf(&b, "nodeName: %q\n", h.NodeName)
	}
	if len(h.Peers) > 0 {
		b.WriteString("peers:\n")
	}
	for _, p := range h.Peers {
		fmt.Fprintf(&b, "- {name: %q, address: %q}\n", p.Name, p.Address)
	}
	if len(h.Directories) > 0 {
		b.WriteString("directories:    # maps the configuration file's directories to those on this host\n")
	}
	for _, d := range h.Directories {
		fmt.Fprintf(&b, "- {from: %q, to: %q}\n", d.From, d.To)
	}
	return b.Bytes()
}

// editPeers removes the unwanted peers from a host file. It also adds or updates the given peers.
// undo restores the file.
func editPeers(path string, unwanted func(config.HostPeer) bool, added ...config.HostPeer) (undo func() error, err error) {
	before, err := strictyaml.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var h config.Host
	if _, err := strictyaml.Decode(before, &h); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	file, err := yamledit.Parse(before)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	file.Root.RemoveItems("peers", func(i int) bool { return unwanted(h.Peers[i]) })
	kept := slices.DeleteFunc(h.Peers, unwanted)
	for _, peer := range added {
		peers := file.Root.List("peers")
		if i := slices.IndexFunc(kept, func(p config.HostPeer) bool { return p.Name == peer.Name }); i >= 0 {
			peers.Item(i).Set("address", fmt.Sprintf("%q", peer.Address))
		} else {
			peers.Add(fmt.Sprintf("{name: %q, address: %q}", peer.Name, peer.Address))
		}
	}
	after, err := file.Encode()
	if err != nil {
		return nil, err
	}
	return func() error { return replaceText(path, after, before) }, replaceText(path, before, after)
}

// replaceText replaces a file atomically, if it still has the old text.
func replaceText(path string, old, next []byte) error {
	d := filechange.Change{Before: filechange.NewSnapshot(path, old)}
	err := d.Replace([]filechange.Replacement{{Path: path, Content: next}})
	return errors.Join(err, d.Undo())
}

// RemovePeer removes a host from the peers in h, the host file of the configuration at configPath.
func RemovePeer(ctx context.Context, h *config.Host, configPath, name string) error {
	isRemoved := func(p config.HostPeer) bool { return p.Name == name || (&config.Host{Name: p.Name}).Node() == name }
	if !slices.ContainsFunc(h.Peers, isRemoved) {
		return nil
	}
	unlock, err := configdir.Lock(ctx, configPath)
	if err != nil {
		return err
	}
	defer unlock()
	_, err = editPeers(h.Path, isRemoved)
	return err
}
