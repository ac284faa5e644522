package credscope

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// CheckStart returns an error if an unusable credential is shared, or if at least two are unusable and they are
// the majority. Such a host could be ready, and draw clients that it cannot serve. Any other unusable file is an
// error too, because a start cannot tell a broken file from a mistyped entry. So a credential's file also
// prevents a start if a cluster's kubeconfig names the same file.
func CheckStart(cfg *config.Configuration) error {
	if len(cfg.UnusableFiles) > 0 {
		return errors.Join(cfg.UnusableFiles...)
	}
	if TooMany(len(cfg.UnusableCredentials), cfg) {
		return refuse(cfg, "kuberelay does not start while most credentials are unusable",
			func(auth.CredentialConfig) bool { return true })
	}
	shared := Shared(cfg)
	return refuse(cfg, "kuberelay does not start while a shared credential is unusable",
		func(c auth.CredentialConfig) bool { return shared[c.Name] })
}

// TooMany reports whether a number of unusable credentials prevents a start, even if none is shared.
func TooMany(unusable int, cfg *config.Configuration) bool {
	return unusable >= 2 && 2*unusable > len(cfg.Credentials)
}

// CheckReload returns an error if the entry of an unusable file is new or has changed, because the entry
// may be the mistake. Refusing the reload would help no client that needs any other unusable file.
func CheckReload(running, next *config.Configuration) error {
	ofCredentials := refuse(next, "a new or changed credential has to be usable", func(c auth.CredentialConfig) bool {
		return !slices.ContainsFunc(running.Credentials, c.Equal)
	})
	return errors.Join(refuseChangedParts(running, next), ofCredentials)
}

// refuse returns the problems of the unusable credentials to which a rule applies, followed by the rule.
func refuse(cfg *config.Configuration, rule string, applies func(auth.CredentialConfig) bool) error {
	var problems []error
	var names []string
	for _, c := range cfg.Credentials {
		if err := cfg.UnusableCredentials[c.Name]; err != nil && applies(c) {
			problems = append(problems, err)
			names = append(names, c.Name)
		}
	}
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("%w\n%s: %s", errors.Join(problems...), rule, message.List(names))
}

// Problems returns a line for each unusable credential or file, and another if they would stop the next start.
func Problems(cfg *config.Configuration) (lines []string) {
	for _, c := range cfg.Credentials {
		if err := cfg.UnusableCredentials[c.Name]; err != nil {
			lines = append(lines, "credential "+c.Name+" is unusable: "+message.OneLine(err.Error()))
		}
	}
	if len(cfg.UnusableFiles) > 0 {
		return slices.Concat(lines, partProblems(cfg), []string{"a restart would fail until the files are fixed"})
	}
	if CheckStart(cfg) != nil {
		lines = append(lines, "a restart would fail, because a shared credential or most credentials are unusable")
	}
	return lines
}
