package daemon

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
	"unicode"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/daemon/decision"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
	"github.com/kuberelay/kuberelay/proxy"
)

const (
	// usualGrant is for how long a grant is requested if the client does not say.
	usualGrant = time.Hour
	// requestLapses is how long a request waits for approvals.
	requestLapses = 24 * time.Hour
	// maxGrantReason is what peers accept, in bytes.
	maxGrantReason = 256
	// maxGrants leaves room for revocations: peers remember a limited number of decisions.
	maxGrants = 1000
)

// Grants implements [proxy.Granting].
func (g *grants) Grants(client, cluster string) (states []proxy.GrantState) {
	name, _, _ := strings.Cut(client, "/")
	for _, o := range g.decisions.daemon.current.Load().onRequest[name] {
		if o.Cluster == cluster {
			states = append(states, g.state(decision.GrantName{Client: client, Cluster: cluster, Policy: o.Policy}, o))
		}
	}
	return states
}

func (g *grants) state(name decision.GrantName, o decision.OnRequest) proxy.GrantState {
	s := proxy.GrantState{Cluster: o.Cluster, Policy: o.Policy, MaxFor: short(o.MaxFor), Approvals: o.Approvals}
	if is := g.find(func(one decision.Grant) bool { return one.GrantName == name }); is != nil {
		s.Request, s.ApprovedBy = is.ID, is.ApprovedBy
		if is.Wanted > 0 {
			s.For = short(is.Wanted)
		} else {
			s.Until = is.Until
		}
		return s
	}
	last := g.refusal(func(r refusal) bool { return r.name == name })
	s.Denied, s.DeniedReason = last.request, last.reason
	return s
}

// short formats a duration as people write it: 1h, not 1h0m0s.
func short(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

func refuseGrant(code int, reason metav1.StatusReason, format string, args ...any) error {
	return &proxy.GrantError{Code: code, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func badGrant(format string, args ...any) error {
	return refuseGrant(http.StatusBadRequest, metav1.StatusReasonBadRequest, format, args...)
}

// RequestGrant implements [proxy.Granting].
func (g *grants) RequestGrant(ctx context.Context, client, cluster string, r proxy.GrantRequest) (s proxy.GrantState, err error) {
	if _, err := g.plan(client, cluster, r); err != nil { // nobody waits for what is refused anyway
		return s, err
	}
	done, err := g.turns.take(ctx, client, !r.End)
	if err != nil {
		return s, err
	}
	defer done()
	if err := g.decisions.deciding.await(ctx, slowDecision); err != nil {
		return s, err
	}
	defer g.decisions.deciding.Unlock()
	g.decisions.followPeers()
	p, err := g.plan(client, cluster, r) // others may have decided something meanwhile
	if err != nil {
		return s, err
	}
	err = g.settle(func(s *decision.Store) error {
		if r.End {
			s.GiveBack(p.name)
		} else {
			s.Request(p.next)
		}
		return nil
	})
	if errors.Is(err, peering.ErrNotSent) { // it is in effect here
		g.decisions.daemon.log.Warn("a request for a grant is known on this host only", zap.String("client", client), zap.Error(err))
		err = nil
	}
	return g.state(p.name, p.terms), err
}

// plan is what a client's request would change.
type plan struct {
	name  decision.GrantName
	terms decision.OnRequest
	next  decision.Grant // unless it gives rights back
}

// plan checks a request, and changes nothing.
func (g *grants) plan(client, cluster string, r proxy.GrantRequest) (p plan, err error) {
	if p.name, err = g.choose(client, cluster, r.Policy); err != nil {
		return p, err
	}
	terms := g.termsOf(p.name)
	if terms == nil { // a reload has just removed it
		return p, errNoGrants
	}
	p.terms = *terms
	is := g.find(func(one decision.Grant) bool { return one.GrantName == p.name })
	switch {
	case !r.End:
		p.next, err = g.next(p.name, p.terms, is, r)
	case is == nil:
		err = badGrant("there is nothing to end: %s is neither requested nor granted", p.name.Policy)
	}
	return p, err
}

var errNoGrants = refuseGrant(http.StatusForbidden, metav1.StatusReasonForbidden, "there is nothing that you could request at this cluster")

// choose returns the name of the grant that a client means.
func (g *grants) choose(client, cluster, policy string) (name decision.GrantName, err error) {
	var have []string
	for _, s := range g.Grants(client, cluster) {
		have = append(have, s.Policy)
	}
	switch {
	case len(have) == 0:
		return name, errNoGrants
	case policy == "" && len(have) > 1:
		return name, badGrant("say which grant you request: %s", strings.Join(have, ", "))
	case policy == "":
		policy = have[0]
	case !slices.Contains(have, policy):
		return name, refuseGrant(http.StatusForbidden, metav1.StatusReasonForbidden, "you cannot request %.80q at this cluster, only %s", policy, strings.Join(have, ", "))
	}
	return decision.GrantName{Client: client, Cluster: cluster, Policy: policy}, nil
}

// next returns what comes of a request, after what there is now.
func (g *grants) next(name decision.GrantName, terms decision.OnRequest, is *decision.Grant, r proxy.GrantRequest) (next decision.Grant, err error) {
	wanted := min(usualGrant, terms.MaxFor)
	if r.For != "" {
		switch wanted, err = time.ParseDuration(r.For); {
		case err != nil || wanted < time.Second:
			return next, badGrant("for: %.40q: want a duration of at most %s, such as 30m", r.For, short(terms.MaxFor))
		case wanted > terms.MaxFor:
			return next, badGrant("--for=%s: at most %s", short(wanted), short(terms.MaxFor))
		}
	}
	if err := checkReason(r.Reason); err != nil {
		return next, err
	}
	switch {
	case strings.TrimSpace(r.Reason) == "":
		return next, badGrant("a reason is required: whoever approves or reviews the request reads it")
	case is != nil && is.Wanted == 0:
		return next, refuseGrant(http.StatusConflict, metav1.StatusReasonConflict, "%s is granted until %s: to extend it, end it first (--end)", name.Policy, is.Until.UTC().Format(time.RFC3339))
	case is == nil && len(g.all()) >= maxGrants:
		return next, refuseGrant(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, "there are %d requests and grants already: ask an operator to deny some", maxGrants)
	}
	now := time.Now()
	next = decision.Grant{ID: newRequestID(), GrantName: name, Reason: r.Reason, Wanted: wanted.Truncate(time.Second), Until: now.Add(requestLapses)}
	return next.Approve("", terms.Approvals, now), nil
}

// checkReason refuses a reason that cannot be logged, or sent to the peers.
func checkReason(reason string) error {
	if len(reason) > maxGrantReason || strings.ContainsFunc(reason, func(c rune) bool { return !unicode.IsPrint(c) }) {
		return badGrant("reason: want at most %d bytes of printable text", maxGrantReason)
	}
	return nil
}

// newRequestID is random, so that an operator approves what they have read and nothing that
// came after it.
func newRequestID() string {
	var id [5]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}
