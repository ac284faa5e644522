package config

import (
	"errors"

	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// LoadLenient is [Load] for a daemon. If only the files of credentials have problems, it returns the configuration
// with these in [Configuration.UnusableCredentials]. The daemon then decides whether it can do without them.
func LoadLenient(path string) (*Configuration, error) { return loadLenient(path, false) }

// LoadForReload is [LoadLenient] for a daemon that is running. It also accepts problems with the files of clusters,
// issuers and the webhook, and puts them in [Configuration.UnusableFiles].
func LoadForReload(path string) (*Configuration, error) { return loadLenient(path, true) }

func loadLenient(path string, running bool) (*Configuration, error) {
	var checked *Configuration
	c, err := loadWith(path, func(c *Configuration, _ *problems) { checked = c })
	found, ok := errors.AsType[strictyaml.Problems](err)
	if !ok {
		return c, err
	}
	ofCredentials := make(map[string]error)
	var ofParts []error
	var blocking, accepted strictyaml.Problems
	for _, problem := range found {
		file, ofCredential := errors.AsType[*unavailable.FileError](problem)
		switch {
		case ofCredential:
			ofCredentials[file.Credential] = errors.Join(ofCredentials[file.Credential], problem)
			accepted = append(accepted, problem)
		case running && errors.As(problem, new(*unavailable.PartError)):
			ofParts = append(ofParts, problem)
			accepted = append(accepted, problem)
		default:
			blocking = append(blocking, problem)
		}
	}
	if len(blocking) > 0 {
		return nil, append(blocking, accepted...) // the reason for the refusal comes first
	}
	checked.UnusableCredentials = ofCredentials
	checked.UnusableFiles = ofParts
	return checked, nil
}
