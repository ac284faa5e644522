package source

import (
	"context"
	"errors"
)

// errCaller is returned for every attempt to fetch a credential that clients send with their
// requests.
var errCaller = errors.New("it is the client's own, and comes with each of its requests")

// Caller returns the source of a credential that each client sends itself. It cannot be fetched.
func Caller() *User {
	return &User{Source: &Source{
		Kind: "the client's own token", Identity: Identify("caller"),
		Fetch: func(context.Context) (*Credential, error) { return nil, errCaller },
	}}
}
