package config

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// Hash identifies the part of the configuration that instances on several hosts
// should share: the clusters, credentials, policies, issuers, clients and shareLimits.
// Listeners, gossip, admin, log, audit, recording and the state file may differ. It is 16 hexadecimal
// digits of a SHA-256.
func (c *Configuration) Hash() string {
	common := struct {
		Clusters    []Cluster
		Credentials []auth.CredentialConfig
		Policies    []policy.Config
		Clients     []Client
		Issuers     []identify.IssuerConfig `json:",omitempty"` // hosts compare the hash, so its input is a format
		ShareLimits bool                    `json:",omitempty"`
	}{c.Clusters, c.Credentials, c.Policies, c.Clients, c.Issuers, c.ShareLimits}
	encoded, err := json.Marshal(common)
	if err != nil { // plain data always encodes
		return fmt.Sprintf("unknown: %v", err)
	}
	sum := sha256.Sum256(append(c.Host.unmapDirectories(encoded), '\n')) // the newline is part of that format
	return hex.EncodeToString(sum[:8])
}

// SectionHashes returns a hash for each section that [Configuration.Hash] covers, by the section's
// name in the file. With a hostFile, hosts share the whole file, so the other sections have one too.
func (c *Configuration) SectionHashes() map[string]string {
	only := func(restore func(*Configuration)) string {
		part := *c
		part.Clusters = nil
		part.Credentials = nil
		part.Policies = nil
		part.Issuers = nil
		part.Clients = nil
		part.ShareLimits = false
		restore(&part)
		return part.Hash()
	}
	all := make(map[string]string)
	if c.Host != nil {
		maps.Copy(all, c.Host.sections)
	}
	maps.Copy(all, map[string]string{
		"clusters":    only(func(part *Configuration) { part.Clusters = c.Clusters }),
		"credentials": only(func(part *Configuration) { part.Credentials = c.Credentials }),
		"policies":    only(func(part *Configuration) { part.Policies = c.Policies }),
		"issuers":     only(func(part *Configuration) { part.Issuers = c.Issuers }),
		"clients":     only(func(part *Configuration) { part.Clients = c.Clients }),
		"shareLimits": only(func(part *Configuration) { part.ShareLimits = c.ShareLimits }),
	})
	return all
}

// textHashes hashes each section of a configuration file before the host's values and the defaults are
// filled in. The hashes therefore do not depend on the host, the release, comments or aliases. They are short
// because all of them must fit into one gossip fact.
func textHashes(text []byte) map[string]string {
	var sections map[string]any
	_ = strictyaml.Unmarshal(textfile.Clean(text), &sections) // the strict decoder has accepted the text
	all := make(map[string]string)
	for field := range reflect.TypeFor[Configuration]().Fields() {
		if name := field.Tag.Get("yaml"); name != "-" {
			encoded, _ := json.Marshal(sections[name]) // the keys of a valid file are strings
			sum := sha256.Sum256(encoded)
			all[name] = hex.EncodeToString(sum[:4])
		}
	}
	return all
}
