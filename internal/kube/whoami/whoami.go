// Package whoami asks a cluster which user it sees, and so finds out whether impersonation has an
// effect. A review of permissions cannot tell: a gateway may remove the Impersonate-* headers, and
// RBAC also allows the verbs of a feature that is turned off.
package whoami

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"sync"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
)

// Post sends a JSON body to a cluster with one credential. If the parameter as is not nil, it impersonates
// that user.
type Post func(as *header.As, path string, body []byte) (code int, response []byte, err error)

// Errors for responses that do not show the expected user.
var (
	ErrRefused   = errors.New("the API server refuses the credential (401)")
	ErrUnknown   = errors.New("the API server does not say which user it sees")
	ErrForbidden = errors.New("impersonation is forbidden")
	ErrIgnored   = errors.New("impersonation has no effect")
)

// IsGatewayRefusal reports whether a response is a 403 that no API server sends, because it is no Kubernetes Status.
// Unlike an API server's 403, it does not show that the credential was accepted: Rancher refuses unknown tokens so.
func IsGatewayRefusal(code int, body []byte) bool {
	var status struct{ Kind string }
	_ = json.Unmarshal(body, &status) // a body that is not JSON has no kind
	return code == http.StatusForbidden && status.Kind != "Status"
}

// Remedy says what to do about [ErrIgnored].
const Remedy = "connect to the API servers directly, or through a gateway that passes the Impersonate-* headers on"

// forbidden finds the user and the verb in the message of an API server's 403.
var forbidden = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`User ("(?:[^"\\]|\\.)+") cannot (create|impersonate)`)
})

// User returns the name of the user that the cluster sees. SelfSubjectReview is v1 since Kubernetes
// 1.28, and v1beta1 in 1.27. Older clusters forbid it to most users, and name them in the refusal.
func (post Post) User(as *header.As) (string, error) {
	for _, version := range []string{"authentication.k8s.io/v1", "authentication.k8s.io/v1beta1"} {
		code, body, err := post(as, "/apis/"+version+"/selfsubjectreviews",
			[]byte(`{"apiVersion":"`+version+`","kind":"SelfSubjectReview"}`))
		if err != nil {
			return "", err
		}
		if code != http.StatusNotFound {
			return userIn(code, body)
		}
	}
	return "", fmt.Errorf("%w (404)", ErrUnknown)
}

func userIn(code int, body []byte) (string, error) {
	var response struct {
		Message string
		Status  struct{ UserInfo struct{ Username string } }
	}
	_ = json.Unmarshal(body, &response) // a refusal's status is a string, which is skipped
	name := response.Status.UserInfo.Username
	if code == http.StatusUnauthorized {
		return "", ErrRefused
	}
	refusal := forbidden().FindStringSubmatch(response.Message)
	if code == http.StatusForbidden && refusal != nil {
		if refusal[2] == "impersonate" {
			return "", ErrForbidden
		}
		name, _ = strconv.Unquote(refusal[1]) // empty after an error
	}
	if name == "" {
		return "", fmt.Errorf("%w (%d)", ErrUnknown, code)
	}
	return name, nil
}

// Try impersonates the first of the users that is not the credential's own. It returns [ErrIgnored]
// only if the cluster still sees the credential's own user, because a gateway may rename users.
func (post Post) Try(users []*header.As) error {
	own, err := post.User(nil)
	if err != nil {
		return err
	}
	for _, as := range users {
		if as.User() == own {
			continue
		}
		switch seen, err := post.User(as); {
		case err != nil:
			return fmt.Errorf("as user %q: %w", as.User(), err)
		case seen == own:
			return fmt.Errorf("%w: a request as user %q arrives as %q", ErrIgnored, as.User(), own)
		}
		break
	}
	return nil
}

// placeholderName takes the place of a person's name, which is not known in advance.
const placeholderName = "kuberelay-check"

// Users returns the users to try for a grant's impersonation, and for the further users that its
// client may ask for.
func Users(grant auth.Impersonation, further ...string) (users []*header.As) {
	add := func(as *header.As, err error) {
		if err == nil && as != nil { // the configuration's validation reports errors
			users = append(users, as)
		}
	}
	if grant.ForPeople() {
		add(grant.Template().For(placeholderName, nil))
	} else {
		add(grant.As())
	}
	for _, user := range further {
		add(header.NewAs(header.User{User: user}))
	}
	return users
}
