package source

import (
	"fmt"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// TokenFile reads a bearer token from a file that only its owner can read.
func TokenFile(path string) (*User, error) {
	if err := fileperm.Secret(path); err != nil {
		return nil, err
	}
	s, err := tokenFileSource(path, "")
	return &User{Source: s, Files: []string{path}}, err
}

// tokenFileSource reads path. If that fails, inline is used: as in client-go the file wins
// while it can be read.
func tokenFileSource(path, inline string) (*Source, error) {
	bearer, err := ReadToken(path)
	if err != nil && inline != "" {
		bearer, err = bearerCredential(inline)
	}
	if err != nil {
		return nil, err
	}
	kind := "token file " + path
	return &Source{
		Kind:      kind,
		Identity:  Identify(kind, bearer.Authorization.Reveal()),
		Fixed:     bearer,
		TokenFile: path,
	}, nil
}

// ReadToken reads a bearer token. Its errors name the file and quote nothing of it.
func ReadToken(path string) (*Credential, error) {
	raw, err := bounded.Token.ReadFile(path)
	if err != nil {
		return nil, err
	}
	c, err := bearerCredential(string(raw))
	if err != nil {
		return nil, fmt.Errorf("token file %s: %w", path, err)
	}
	return c, nil
}
