package grant

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

const (
	// defaultDuration is the duration of a request that names none.
	defaultDuration = time.Hour
	// pendingTimeout is how long a request waits for approvals.
	pendingTimeout = 24 * time.Hour
	// maxGrants leaves room for revocations: peers remember a limited number of decisions.
	maxGrants = 1000
)

// RequestGrant implements [accesscontrol.Granting].
func (s *Service) RequestGrant(
	ctx context.Context, client, cluster string, r accesscontrol.GrantRequest,
) (state accesscontrol.GrantState, err error) {
	if _, _, err := s.plan(client, cluster, r); err != nil { // a bad request does not wait for the lock
		return state, err
	}
	done, err := s.clientQueue.take(ctx, client, !r.End) // giving up permissions is always possible
	if err != nil {
		return state, err
	}
	defer done()
	err = s.o.Decide(ctx, func() error {
		next, terms, err := s.plan(client, cluster, r) // again: others may have decided meanwhile
		if err != nil {
			return err
		}
		if r.End {
			s.o.Store.Withdraw(next.Key())
		} else {
			s.o.Store.Request(next.decision())
		}
		if err := s.o.Commit(); err != nil { // the request is in effect on this host
			s.o.Log.Warn("a request for a grant is known on this host only", zap.String("client", client), zap.Error(err))
		}
		state = s.clientView(client, terms)
		return nil
	})
	return state, err
}

// plan checks a request and changes nothing. It returns the grant that the request would make or
// end.
func (s *Service) plan(client, cluster string, r accesscontrol.GrantRequest) (Grant, terms, error) {
	t, err := choose(s.offers().to(client), cluster, r.Policy)
	if err != nil {
		return Grant{}, t, err
	}
	name := decision.GrantName{Client: client, Cluster: cluster, Policy: t.policy}
	existing := byName(s.withSuspended(), name)
	switch {
	case !r.End:
		next, err := s.next(name, t, existing, r)
		return next, t, err
	case existing == nil:
		return Grant{}, t, badRequest("there is nothing to end: %s is neither requested nor granted", name.Policy)
	}
	return *existing, t, nil
}

var errNoGrants = forbidden("there is nothing that you could request at this cluster")

// choose returns the terms of the grant that a client means. The policy may be empty if the client
// can request only one grant at the cluster.
func choose(offered []terms, cluster, policy string) (t terms, err error) {
	offered = slices.DeleteFunc(slices.Clone(offered), func(t terms) bool { return t.cluster != cluster })
	var have []string
	for _, t := range offered {
		implied := policy == "" && len(offered) == 1
		if t.policy == policy || implied {
			return t, nil
		}
		have = append(have, t.policy)
	}
	switch {
	case len(have) == 0:
		return t, errNoGrants
	case policy == "":
		return t, badRequest("say which grant you request: %s", strings.Join(have, ", "))
	}
	return t, forbidden("you cannot request %.80q at this cluster, only %s", policy, strings.Join(have, ", "))
}

// next returns the grant that a request makes. It replaces an existing one that is pending or suspended.
func (s *Service) next(name decision.GrantName, terms terms, existing *Grant, r accesscontrol.GrantRequest) (next Grant, err error) {
	wanted := min(defaultDuration, terms.MaxFor)
	if r.For != "" {
		wanted, err = time.ParseDuration(r.For)
		switch {
		case err != nil || wanted < time.Second:
			return next, badRequest("for: %.40q: want a duration of at most %s, such as 30m",
				r.For, message.Duration(terms.MaxFor))
		case wanted > terms.MaxFor:
			return next, badRequest("--for=%s: at most %s", message.Duration(wanted), message.Duration(terms.MaxFor))
		}
	}
	if err := message.CheckReason(r.Reason); err != nil {
		return next, badRequest("%v", err)
	}
	switch {
	case strings.TrimSpace(r.Reason) == "":
		return next, badRequest("a reason is required: whoever approves or reviews the request reads it")
	case existing != nil && existing.State == Active:
		return next, clientError(http.StatusConflict, metav1.StatusReasonConflict,
			"%s is granted until %s: to extend it, end it first (--end)",
			name.Policy, existing.Until.UTC().Format(time.RFC3339))
	case existing == nil && len(s.all()) >= maxGrants:
		return next, clientError(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable,
			"there are %d requests and grants already: ask an operator to deny some", maxGrants)
	}
	now := time.Now()
	next = Grant{
		ID: newRequestID(), GrantName: name, State: Pending, Reason: r.Reason,
		Wanted: wanted.Truncate(time.Second), Until: now.Add(pendingTimeout),
	}
	return next.approve("", terms.Approvals, now), nil
}

// newRequestID is random, so that an approval applies to the request that the approver has read,
// and to no later one.
func newRequestID() string {
	var id [5]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

func clientError(code int, reason metav1.StatusReason, format string, args ...any) error {
	return &accesscontrol.GrantError{Code: code, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func badRequest(format string, args ...any) error {
	return clientError(http.StatusBadRequest, metav1.StatusReasonBadRequest, format, args...)
}

func forbidden(format string, args ...any) error {
	return clientError(http.StatusForbidden, metav1.StatusReasonForbidden, format, args...)
}
