package accesscontrol

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/kube/namespacelist"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// A grant with listNamespaces lets a client list and watch the namespaces that its policy names.
// RBAC cannot restrict a user to part of the namespace list, so the request is sent as the credential's
// own user, with a label selector.

// namespaceList is the state of a request whose decision is [policy.OwnNamespaces].
type namespaceList struct {
	selection *namespacelist.Selection // nil if refused is set
	refused   *forward.Failure
	stop      context.CancelFunc // stops following the selection; nil if that has not begun
}

// chooseForNamespaces is [Access.choose] for a list or watch of namespaces. A grant whose rules
// allow the whole list comes first. Otherwise the list has the namespaces of all grants with
// listNamespaces, and the last of these grants is chosen, since it lasts longest.
// namespaces are the names and patterns, sorted and separated by spaces.
func (a *Access) chooseForNamespaces(
	c *Client, cluster string, request *policy.Request, now time.Time,
) (chosen activeGrant, d policy.Decision, namespaces string) {
	var all []string
	a.activeGrants(c, cluster, now, func(g activeGrant) bool {
		switch next := g.Policy.Decide(request); {
		case next.Rule == policy.OwnNamespaces:
			chosen = g
			d = next
			all = append(all, g.Policy.Namespaces()...)
		case next.Allowed:
			chosen = g
			d = next
			all = nil
			return false
		case !d.Allowed:
			chosen = g
			d = next
		}
		return true
	})
	slices.Sort(all)
	return chosen, d, strings.Join(slices.Compact(all), " ")
}

// namespacesChanged reports whether a list or watch of namespaces is still allowed, but has to restart.
// That is the case if its set of namespaces has changed, or if its patterns are tracked through a
// cluster or credential that a reload has replaced.
func (a *Access) namespacesChanged(c *Caller, client *Client, now time.Time) bool {
	if !c.Request.ListsNamespaces() {
		return false
	}
	g, d, namespaces := a.chooseForNamespaces(client, c.Cluster, &c.Request, now)
	if !d.Allowed {
		return false
	}
	filtered := d.Rule == policy.OwnNamespaces
	wasFiltered := c.Rule == policy.OwnNamespaces
	if filtered != wasFiltered || namespaces != c.namespaces {
		return true
	}
	hasPatterns := strings.Contains(namespaces, "*")
	return hasPatterns && (g.Cluster != c.Grant.Cluster || g.Credentials != c.Grant.Credentials)
}

// outdated returns the error that ends a watch of namespaces with 410, so that the client relists.
func outdated(why error) *flight.EndedError {
	return &flight.EndedError{Reason: flight.CloseNamespaces, Message: why.Error() + ": list them again"}
}

var errNamespacesChanged = outdated(namespacelist.ErrChanged)

// callAsCredential drops the grant's impersonation. A user that the client has asked for with
// --as is kept, so that the cluster decides about that user.
func (c *Caller) callAsCredential() {
	if !c.AskedAs {
		c.As = nil
		c.asCredential = true
	}
}

// selectNamespaces adds the selector to the request's query. If that fails, [shared.Review]
// refuses the request.
func (s shared) selectNamespaces() {
	c := s.Caller
	_, _, c.namespaces = c.Access.chooseForNamespaces(c.Client, c.Cluster, &c.Request, s.Start)
	s.namespaces = &namespaceList{}
	if s.HTTP.Method != http.MethodGet { // below /api/v1/watch/, every method has the verb watch
		s.namespaces.refused = &forward.Failure{
			Answer: localreply.Forbidden("Policy", "namespaces can be listed only with GET"), Refused: forward.RefusedPolicy,
		}
		return
	}
	c.callAsCredential()
	target := *s.HTTP.URL
	selection, err := namespacelist.Select(s.HTTP.Context(), s.namespaceGetter(),
		strings.Fields(c.namespaces), target.RawQuery, s.Target.Verb == "watch")
	if err != nil {
		s.namespaces.refused = s.namespaceLookupFailed(err)
		return
	}
	target.RawQuery = selection.Query
	s.HTTP.URL = &target
	s.namespaces.selection = selection
}

// namespaceGetter returns the func that sends lookups as the caller. The func may outlive the
// request, and so refers to no part of it that is reused.
func (s shared) namespaceGetter() namespacelist.Get {
	c := s.Caller
	cluster := s.Cluster
	return func(ctx context.Context, target, accept string, stream func(io.Reader)) (int, []byte, error) {
		got, err := forward.Call{
			Method: http.MethodGet, Path: target, Key: c.Client.Name, Claim: &c.Grant.Retries, Stream: stream,
			Header: func(h http.Header, with *auth.Lease, scheme string) {
				header.RebuildShared(h, http.Header{"Accept": {accept}}, with.Header(), header.SharedOptions{
					As: c.As, DefaultUserAgent: cluster.UserAgent, SchemeHTTP: scheme == "http",
				})
			},
		}.Send(ctx, cluster, c.credentials())
		return got.Status, got.Body, err
	}
}

// namespaceLookupFailed returns the response to a request whose patterns could not be expanded.
func (s shared) namespaceLookupFailed(err error) *forward.Failure {
	refused, answered := errors.AsType[*namespacelist.RefusedError](err)
	switch {
	case !answered || !json.Valid(refused.Body):
		return &forward.Failure{
			Answer: localreply.NoUpstream("the lookup of namespaces has failed" + localreply.LookUp(s.auditedID())), Cause: err,
		}
	case refused.Code == http.StatusForbidden:
		return &forward.Failure{Answer: localreply.Forbidden("Namespaces", s.Caller.cannotListNamespaces()), Cause: err}
	case refused.Code == http.StatusUnauthorized:
		if f := s.RefusedCredential(); f != nil {
			return f
		}
	}
	a := localreply.Status{
		Code: refused.Code, Reason: metav1.StatusReasonUnknown, Cause: "Namespaces",
		Message: err.Error(), Document: refused.Body,
	}
	if a.Code == http.StatusTooManyRequests {
		a.RetryAfter = 1
	}
	return &forward.Failure{Answer: a, Cause: err}
}

// cannotListNamespaces explains the cluster's 403 for a filtered list or its lookup.
func (c *Caller) cannotListNamespaces() string {
	text := "the cluster does not allow kuberelay's credential to list and watch namespaces"
	if c.AskedAs {
		text = "the cluster does not allow the user of --as to list and watch namespaces"
	}
	if c.namespaces == "" {
		return text
	}
	return text + "; try one of these with --namespace: " + message.ListFirst(policy.MaxNamed, strings.Fields(c.namespaces))
}

// amend adds a warning that explains the cluster's 403 for a filtered list or watch. For an accepted
// watch with patterns, it starts to track which namespaces match.
func (l *namespaceList) amend(s shared, resp *http.Response) {
	switch selection := l.selection; {
	case resp.StatusCode == http.StatusForbidden:
		localreply.Warn(resp.Header, "kuberelay: "+s.Caller.cannotListNamespaces())
	case s.Target.Verb == "watch" && selection.NeedsFollowing():
		// The status is not checked: after a 400, the watch may be repeated with another query.
		ctx, stop := context.WithCancel(auth.Unattended(context.Background()))
		l.stop = stop
		end := s.flight.End
		why := namespacelist.ErrUnknown // why keeps this value if Follow panics
		namespaceWatchGuard.Go(func() { why = selection.Follow(ctx) }, func() {
			if ctx.Err() == nil {
				end(outdated(why))
			}
		})
	}
}

var namespaceWatchGuard = guard.At("watch of namespaces")

// end stops the tracking that amend has started. l is nil unless the request is a filtered list or
// watch.
func (l *namespaceList) end() {
	if l != nil && l.stop != nil {
		l.stop()
	}
}

// askForReadableEvents asks for a watch in a form to which kuberelay can add an ERROR event: JSON
// or protobuf, without compression.
func askForReadableEvents(h http.Header) {
	delete(h, "Accept-Encoding")
	if strings.Contains(strings.Join(h["Accept"], ","), "cbor") {
		askInJSON(h)
	}
}

// reviewNamespaceList handles an access review that asks about a list of namespaces. The review is
// sent as the same user as that list would be. handled is false for other reviews, and if the list
// is not allowed.
func (s shared) reviewNamespaceList(asked []*policy.Request) (refused *forward.Failure, handled bool) {
	if len(asked) != 1 || !asked[0].ListsNamespaces() {
		return nil, false
	}
	by, d, _ := s.Caller.Access.chooseForNamespaces(s.Caller.Client, s.Caller.Cluster, asked[0], time.Now())
	if !d.Allowed {
		return nil, false
	}
	next, refused := s.callerWith(by)
	if refused != nil {
		return refused, true
	}
	if d.Rule == policy.OwnNamespaces {
		next.callAsCredential()
	}
	s.switchTo(next)
	return nil, true
}
