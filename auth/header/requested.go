package header

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// MaxQuoted is how many bytes of a client's header an error quotes.
const MaxQuoted = 200

// Requested returns the user and groups that a client asks to impersonate, or "" if it sends no Impersonate-* header.
// A UID, extras, and headers that the API server would not understand are an error, which quotes only the client.
func Requested(in http.Header) (user string, groups []string, err error) {
	var asked impersonationRequest
	for name, values := range in {
		if name != "" && name[0]|0x20 == 'i' {
			asked.take(classify(name), name, values)
		}
	}
	switch {
	case !asked.any:
		return "", nil, nil
	case asked.other != "":
		return "", nil, fmt.Errorf("the header %s is not accepted: only a user and groups can be impersonated", asked.other)
	case len(asked.users) == 0:
		return "", nil, errors.New("the header Impersonate-Group needs an Impersonate-User")
	case len(asked.users) > 1:
		return "", nil, errors.New("there is more than one Impersonate-User")
	case asked.users[0] == "":
		return "", nil, fmt.Errorf("%s is empty", impersonateUser)
	}
	return asked.users[0], asked.groups, nil
}

// impersonationRequest gathers a client's Impersonate-* headers.
type impersonationRequest struct {
	any           bool
	users, groups []string
	other         string // a header that is not accepted
}

func (a *impersonationRequest) take(kind headerKind, name string, values []string) {
	if !kind.impersonates() {
		return
	}
	a.any = true
	switch kind {
	case headerImpersonateUser:
		a.users = append(a.users, values...)
	case headerImpersonateGroup:
		a.groups = append(a.groups, values...)
	default:
		a.other = message.Cut(name, MaxQuoted)
	}
}
