package grant

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
	"uuid"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/webhook"
)

// maxQueued is how many steps can be queued while the disk is slow: one for every possible request or grant.
const maxQueued = maxGrants

// announce queues a step, which is a grant in the state that it has just entered. It never blocks,
// so that a slow disk delays no decision.
func (s *Service) announce(g Grant) {
	select {
	case s.notices <- g:
	default:
		s.o.NoticeLost()
		s.o.Log.Error("a notice for the webhook is lost: the disk of the state file is too slow", aboutStep(g)...)
	}
	select {
	case s.reports <- g:
	default:
		s.o.Log.Error("a step of an access request is not in the audit log: its disk is too slow", aboutStep(g)...)
	}
}

// RunReports writes steps to the events, the log and the audit log. When ctx ends, it empties the
// queue and returns.
func (s *Service) RunReports(ctx context.Context) { eachStep(ctx, s.reports, s.report) }

// RunNotices is like [Service.RunReports], but sends the steps to the webhook.
func (s *Service) RunNotices(ctx context.Context) { eachStep(ctx, s.notices, s.sendNotice) }

func eachStep(ctx context.Context, steps <-chan Grant, do func(Grant)) {
	for {
		select {
		case g := <-steps:
			do(g)
			continue
		default:
		}
		select {
		case g := <-steps:
			do(g)
		case <-ctx.Done():
			return
		}
	}
}

func aboutStep(g Grant) []zap.Field {
	return []zap.Field{
		zap.String("step", string(g.State)), zap.String("request", g.ID),
		zap.String("client", g.Client), zap.String("cluster", g.Cluster),
		zap.String("policy", g.Policy), zap.String("reason", g.Reason), zap.Strings("approved-by", g.ApprovedBy),
	}
}

// report makes a step known to the operators of this host.
func (s *Service) report(g Grant) {
	event := admin.Event{Kind: admin.EventGrant, Cluster: g.Cluster, Client: g.Client, Text: s.textOf(g)}
	if g.State == Pending || g.State == Active {
		event.WithoutReason = event.Text
		event.Text += ": " + g.Reason
	}
	s.o.Event(event)
	writeAudit(s.o.Access.Load().Audit, g)
	s.o.Log.Info("access request", aboutStep(g)...)
}

// sendNotice notifies the webhook of a step. If another host decided the step, that host sends the notice instead.
func (s *Service) sendNotice(g Grant) {
	if g.By != "" && g.By != s.o.Host() {
		return
	}
	n := webhook.Notice{
		Event: string(g.State), Request: g.ID, Client: g.Client, Cluster: g.Cluster, Policy: g.Policy, Reason: g.Reason,
		ApprovedBy: append([]string{}, g.ApprovedBy...), Host: s.o.Host(),
	}
	if g.State == Pending || g.State == Denied {
		n.For = message.Duration(g.Wanted)
	} else {
		n.Until = g.Until
	}
	s.o.Notify(n)
}

// textOf describes a step, without the reason of the request.
func (s *Service) textOf(g Grant) string {
	access := cmp.Or(g.Policy, "the access of request "+g.ID)
	switch g.State {
	case Pending:
		return fmt.Sprintf("requests %s for %s", g.Policy, message.Duration(g.Wanted))
	case Active:
		by := "without approval"
		if len(g.ApprovedBy) > 0 {
			by = "approved by " + strings.Join(g.ApprovedBy, ", ")
		}
		return fmt.Sprintf("has %s until %s, %s", g.Policy, g.Until.UTC().Format(time.RFC3339), by)
	case Suspended:
		return fmt.Sprintf("%s is suspended while the configuration does not permit it; to end it, run kuberelay deny %s",
			access, g.ID)
	case Denied:
		text := fmt.Sprintf("request %s for policy %q is ", g.ID, g.Policy)
		if terms, found := s.offers().find(g.GrantName); found && terms.isOutdated(&g) {
			return text + "out of date: it now needs fewer approvals; request it again"
		}
		if s.refusals.last(func(r refusal) bool { return r.request == g.ID }).request == "" {
			return text + "refused, withdrawn or not approved in time" // only another host may know which
		}
		return text + "refused"
	}
	return "no longer has " + access
}

// The annotations that only the events of writeAudit have.
const (
	annotationUntil      = "kuberelay/grant-until"       // when the grant ends
	annotationApprovedBy = "kuberelay/grant-approved-by" // the approvers of an access request
)

// writeAudit writes an audit event about an access request that has begun, been suspended or ended on this
// host, whichever host has decided that. Requests and approvals have audit events of their own.
func writeAudit(log *audit.Log, g Grant) {
	if g.State == Pending || g.State == Denied {
		return
	}
	now := time.Now()
	_ = log.Write(&audit.Event{ // Write counts and logs its own error
		Stage: audit.StageResponseComplete, AuditID: uuid.New().String(), Verb: string(g.State),
		User: audit.User{Username: "kuberelay"}, RequestReceived: now, Timestamp: now,
		Annotations: []audit.Annotation{
			{Key: "kuberelay/client", Value: g.Client}, {Key: "kuberelay/cluster", Value: g.Cluster},
			{Key: "kuberelay/grant", Value: g.Policy}, {Key: "kuberelay/grant-request", Value: g.ID},
			{Key: "kuberelay/grant-reason", Value: g.Reason}, {Key: annotationUntil, Value: g.Until.UTC().Format(time.RFC3339)},
			{Key: annotationApprovedBy, Value: strings.Join(g.ApprovedBy, ",")},
		},
	})
}
