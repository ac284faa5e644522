package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// OnRequest configures access requests (just-in-time access) for a grant.
type OnRequest struct {
	// MaxFor is the longest duration that can be requested, from 1m to 168h. Required.
	MaxFor time.Duration `yaml:"maxFor"`

	// Approvals is the number of approvals required, up to 5. Requesters cannot approve their own
	// requests. Use 0 for emergency (break-glass) access, which starts immediately but is still
	// audited and reported. Default 1.
	Approvals int `yaml:"approvals"`

	// Approvers lists who can approve. Each key is a Unix user, who approves through the control
	// socket, or "client:NAME" (a client or all its people) or "client:NAME/PERSON", who approve
	// through a listener. To prevent self-approval, each value lists all names that the approver
	// has among the requesting client's people (NAME in CLIENT/NAME). Use [] if there are none, or
	// if the key covers all people of a client. If the requesting client is one person or program,
	// list only approvers who cannot authenticate as it, each with []. Required unless Approvals is
	// 0.
	Approvers map[string][]string `yaml:"approvers"`
}

// ClientApprover is the prefix for an approver who is a client, or one of its people.
const ClientApprover = "client:"

const (
	// maxGrantDuration equals the time for which hosts remember that a decision was withdrawn. A host
	// that returns after that time could revive a grant that lasts longer.
	maxGrantDuration = 7 * 24 * time.Hour
	maxApprovals     = 5
	// maxApproverName bounds the bytes of an approver's name without its domain, because hosts gossip
	// up to five names for one request.
	maxApproverName = 31
)

// SetDefaults sets the defaults of an onRequest section.
func (o *OnRequest) SetDefaults() { *o = OnRequest{Approvals: 1} }

func (o *OnRequest) validate(field string, p *problems) {
	switch {
	case o.MaxFor == 0:
		p.add(field+".maxFor",
			errors.New("is missing: want the longest time for which the grant can be requested, such as 4h"))
	case o.MaxFor < time.Minute, o.MaxFor > maxGrantDuration:
		p.add(field+".maxFor", fmt.Errorf("%v: want 1m to 168h; for longer, use a grant without onRequest", o.MaxFor))
	}
	if o.Approvals < 0 || o.Approvals > maxApprovals {
		p.add(field+".approvals", fmt.Errorf("%d: want 0 (takes effect at once) to %d", o.Approvals, maxApprovals))
	}
}

// validateApprovers checks that there are enough approvers and that, as far as the configuration
// shows, none of them could approve their own request undetected.
func (o *OnRequest) validateApprovers(field string, requester *Client, cfg *indexed, p *problems) {
	if o.Approvals > 0 && len(o.Approvers) == 0 {
		p.add(field, errors.New("is missing: want the Unix users who may approve requests, each with their names among the people of the client, such as {bob: []}; or a client, such as {\"client:security\": []}"))
		return
	}
	if o.Approvals > 0 && o.Approvals <= maxApprovals {
		switch persons := o.countDistinct(cfg, o.Approvals); {
		case persons == o.Approvals:
			// There are enough different approvers.
		case len(o.Approvers) < o.Approvals:
			p.add(field, fmt.Errorf("has %d, but a request needs the approvals of %d", len(o.Approvers), o.Approvals))
		default:
			p.add(field, fmt.Errorf("a request needs the approvals of %d different people, but by their names these %d users may be only %d",
				o.Approvals, len(o.Approvers), persons))
		}
	}
	for _, user := range slices.Sorted(maps.Keys(o.Approvers)) {
		if name, client := strings.CutPrefix(user, ClientApprover); client {
			if err := cfg.checkClientApprover(name, o.Approvers[user], requester); err != nil {
				p.add(field, fmt.Errorf("%q %w", shorten(user), err))
			}
			continue
		}
		if client, _, person := revocable.Name(user).Split(); person && cfg.clientNamed(client) != nil {
			p.add(field, fmt.Errorf("%q is not a Unix user, and could never approve: write %q",
				shorten(user), ClientApprover+shorten(user)))
			continue
		}
		short := identify.Unqualified(user)
		hasBadCharacter := strings.ContainsFunc(user, func(c rune) bool { return c == ',' || !unicode.IsPrint(c) })
		if short == "" || len(short) > maxApproverName || hasBadCharacter {
			p.add(field, fmt.Errorf("%q: want the name of a Unix user, with at most %d bytes besides its domain",
				shorten(user), maxApproverName))
			continue
		}
		if strings.Trim(user, "0123456789") == "" {
			p.add(field, fmt.Errorf("%q: want the name of a Unix user, not a user ID", user))
			continue
		}
		if err := requester.checkApprover(user, o.Approvers[user]); err != nil {
			p.add(field, fmt.Errorf("%s %w", shorten(user), err))
		}
	}
}

// checkApprover returns an error if self-approval cannot be ruled out for an approver of c's access
// requests. names are the approver's names among c's people.
func (c *Client) checkApprover(user string, names []string) error {
	if c.People == nil {
		if len(names) > 0 {
			return fmt.Errorf("must have []: client %s is one person or program, and only operators who cannot call as it may approve its requests",
				shorten(c.Name))
		}
		isUser := func(m identify.Match) bool { return m.UnixUser != "" && identify.SamePerson(m.UnixUser, user) }
		if slices.ContainsFunc(c.Match, isUser) {
			return fmt.Errorf("is client %s, and nobody may approve their own request", shorten(c.Name))
		}
		return nil
	}
	if names == nil {
		return fmt.Errorf("has nothing: want the operator's names among the people of client %s, or [] if they are none of them",
			shorten(c.Name))
	}
	for _, name := range names {
		if rest, has := strings.CutPrefix(name, c.People.Prefix); !has || rest == "" {
			return fmt.Errorf("has the name %q: want a name as in CLIENT/NAME; those of client %s begin with %q",
				shorten(name), shorten(c.Name), c.People.Prefix)
		}
	}
	return nil
}

// validateOnRequest checks what onRequest grants need from the rest of the configuration.
func (c *indexed) validateOnRequest(p *problems) {
	hasSharedListener := c.hasSharedListener()
	for i := range c.Clients {
		for j := range c.Clients[i].Grants {
			onRequest := c.Clients[i].Grants[j].OnRequest
			if onRequest == nil {
				continue
			}
			field := fmt.Sprintf("clients[%d].grants[%d].onRequest", i, j)
			switch {
			case !hasSharedListener:
				p.add(field, errors.New("cannot be requested: no listener has mode: shared, and others do not authenticate clients"))
			case onRequest.Approvals > 0 && c.Admin.ControlSocket == "" &&
				(len(onRequest.Approvers) == 0 || len(onRequest.users()) > 0):
				p.add(field+".approvals",
					errors.New("nobody could approve a request: set admin.controlSocket, through which Unix users do; or have only clients as approvers, or approvals: 0"))
			}
			onRequest.validateApprovers(field+".approvers", &c.Clients[i], c, p)
		}
	}
}
