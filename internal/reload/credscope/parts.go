package credscope

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/webhook"
)

// refuseChangedParts returns the problems with the files of each cluster, issuer or webhook whose entry is new or
// has changed.
func refuseChangedParts(running, next *config.Configuration) error {
	var problems []error
	for _, problem := range next.UnusableFiles {
		part, ok := errors.AsType[*unavailable.PartError](problem)
		if !ok || !hasEntry(running, part.Entry) {
			problems = append(problems, problem)
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("%w\nthe files of a new or changed entry have to be usable: fix them, or undo that change",
		errors.Join(problems...))
}

// hasEntry reports whether a configuration has an equal entry, at any position.
func hasEntry(cfg *config.Configuration, entry any) bool {
	switch entry := entry.(type) {
	case config.Cluster:
		return slices.ContainsFunc(cfg.Clusters, entry.Equal)
	case identify.IssuerConfig:
		return hasIssuer(cfg, entry)
	case webhook.Config:
		return cfg.Webhook == entry
	}
	return false
}

func hasIssuer(cfg *config.Configuration, issuer identify.IssuerConfig) bool {
	equal := func(other identify.IssuerConfig) bool { return reflect.DeepEqual(issuer, other) }
	givesByURL := func(m identify.Match) bool { return m.OIDC != nil && equal(m.OIDC.Settings(nil)) }
	return slices.ContainsFunc(cfg.Issuers, equal) ||
		slices.ContainsFunc(cfg.Clients, func(c config.Client) bool { return slices.ContainsFunc(c.Match, givesByURL) })
}

// partProblems describes each unusable file of a cluster, an issuer or the webhook once.
func partProblems(cfg *config.Configuration) (lines []string) {
	for _, problem := range cfg.UnusableFiles {
		if part, ok := errors.AsType[*unavailable.PartError](problem); ok {
			lines = append(lines, "a file of "+part.Part+" is unusable: "+message.OneLine(part.Error()))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}
