// Package configdiff describes for operators how two configurations differ: which parts have changed, whose
// permissions have changed, and which changes need a restart. A reload and its dry run share one [Plan].
package configdiff

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
)

// changedParts describes how two configurations differ. It leaves out the audit log, and the clusters and
// credentials that were added or changed, which the daemon names as it builds them.
func changedParts(old, next *config.Configuration) []string {
	var found []string
	found = append(found, compare("client", old.Clients, next.Clients, clientName)...)
	found = append(found, compare("policy", old.Policies, next.Policies, func(c *policy.Config) string { return c.Name })...)
	found = append(found,
		compare("issuer", old.Issuers, next.Issuers, func(c *identify.IssuerConfig) string { return c.Name })...)
	found = append(found,
		compare("listener", old.Listeners, next.Listeners, func(c *config.Listener) string { return c.Name })...)
	for _, name := range gone(old.Clusters, next.Clusters, func(c *config.Cluster) string { return c.Name }) {
		found = append(found, "cluster "+name+" removed")
	}
	for _, name := range gone(old.Credentials, next.Credentials, func(c *auth.CredentialConfig) string { return c.Name }) {
		found = append(found, "credential "+name+" removed")
	}
	if fields := changedFields(old.Gossip, next.Gossip); len(fields) > 0 {
		found = append(found, "gossip changed ("+strings.Join(fields, ", ")+")")
	}
	if fields := changedFields(old.Recording, next.Recording); len(fields) > 0 {
		found = append(found, "recording changed ("+strings.Join(fields, ", ")+")")
	}
	for _, name := range changedFields(*old, *next) {
		switch name {
		case "hostFile", "installation", "shareLimits", "log", "webhook", "gracePeriod":
			found = append(found, name+" changed")
		}
	}
	return found
}

// maxNamed is how many changed entries of one kind are listed; the rest are only counted.
const maxNamed = 20

// byName indexes configuration entries by name.
func byName[T any](all []T, name func(*T) string) map[string]*T {
	found := make(map[string]*T, len(all))
	for i := range all {
		found[name(&all[i])] = &all[i]
	}
	return found
}

// compare lists the configuration entries of one kind that were added, removed or changed.
func compare[T any](kind string, old, next []T, name func(*T) string) []string {
	before := byName(old, name)
	var found []string
	for i := range next {
		n := name(&next[i])
		switch o := before[n]; {
		case o == nil:
			found = append(found, kind+" "+n+" added")
		case !reflect.DeepEqual(*o, next[i]):
			found = append(found, kind+" "+n+" changed")
		}
	}
	for _, n := range gone(old, next, name) {
		found = append(found, kind+" "+n+" removed")
	}
	return shorten(found, "of kind "+kind)
}

// shorten keeps the first maxNamed lines, and replaces the rest with a count.
func shorten(lines []string, of string) []string {
	if len(lines) > maxNamed {
		lines = append(lines[:maxNamed], fmt.Sprintf("and %d more %s", len(lines)-maxNamed, of))
	}
	return lines
}

// gone lists the names that are in old but not in next.
func gone[T any](old, next []T, name func(*T) string) []string {
	have := byName(next, name)
	var names []string
	for i := range old {
		if n := name(&old[i]); have[n] == nil {
			names = append(names, n)
		}
	}
	return names
}
