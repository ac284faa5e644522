package daemon

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/decision"
	"github.com/kuberelay/kuberelay/internal/daemon/webhook"
)

// maxSteps is how many steps can wait for a slow disk of the audit log: as many as there are
// requests and grants.
const maxSteps = maxGrants

// announce has a step reported soon. Neither a decision, nor the data path, nor the webhook
// waits for that.
func (g *grants) announce(s decision.Step) {
	log := g.decisions.daemon.log
	select {
	case g.notices <- s:
	default:
		g.decisions.daemon.metrics.NoticeLost()
		log.Error("a notice for the webhook is lost: the disk of the state file is too slow", aboutStep(s)...)
	}
	select {
	case g.steps <- s:
	default:
		log.Error("a step of a grant on request is not in the audit log: its disk is too slow", aboutStep(s)...)
	}
}

// reportAll reports steps until ctx ends, and then those that are left.
func (g *grants) reportAll(ctx context.Context) { eachStep(ctx, g.steps, g.report) }

// noticeAll is [grants.reportAll] for the webhook.
func (g *grants) noticeAll(ctx context.Context) { eachStep(ctx, g.notices, g.sendNotice) }

func eachStep(ctx context.Context, steps <-chan decision.Step, do func(decision.Step)) {
	for {
		select {
		case s := <-steps:
			do(s)
			continue
		default:
		}
		select {
		case s := <-steps:
			do(s)
		case <-ctx.Done():
			return
		}
	}
}

func aboutStep(s decision.Step) []zap.Field {
	return []zap.Field{
		zap.String("step", string(s.Name)), zap.String("request", s.ID), zap.String("client", s.Client), zap.String("cluster", s.Cluster),
		zap.String("policy", s.Policy), zap.String("reason", s.Reason), zap.Strings("approved-by", s.ApprovedBy),
	}
}

// report makes a step known to the operators of this host.
func (g *grants) report(s decision.Step) {
	d := g.decisions.daemon
	d.events.Add(admin.Event{Kind: admin.EventGrant, Cluster: s.Cluster, Client: s.Client, Text: g.textOf(s)})
	recordGrant(d.access.Load().Audit, s)
	d.log.Info("grant on request", aboutStep(s)...)
}

// sendNotice has the webhook notified of a step, by the host where it was decided.
func (g *grants) sendNotice(s decision.Step) {
	d := g.decisions.daemon
	if s.By != "" && s.By != d.peers.Name() {
		return
	}
	n := webhook.Notice{
		Event: string(s.Name), Request: s.ID, Client: s.Client, Cluster: s.Cluster, Policy: s.Policy, Reason: s.Reason,
		ApprovedBy: append([]string{}, s.ApprovedBy...), Host: d.peers.Name(),
	}
	if s.Wanted > 0 {
		n.For = short(s.Wanted)
	} else {
		n.Until = s.Until
	}
	g.notify(n)
}

func (g *grants) textOf(s decision.Step) string {
	switch s.Name {
	case decision.Requested:
		return fmt.Sprintf("requests %s for %s: %s", s.Policy, short(s.Wanted), s.Reason)
	case decision.Granted:
		by := "without approval"
		if len(s.ApprovedBy) > 0 {
			by = "approved by " + strings.Join(s.ApprovedBy, ", ")
		}
		return fmt.Sprintf("has %s until %s, %s: %s", s.Policy, s.Until.UTC().Format(time.RFC3339), by, s.Reason)
	case decision.Refused:
		text := fmt.Sprintf("request %s for policy %q is ", s.ID, s.Policy)
		if terms := g.termsOf(s.GrantName); terms != nil && terms.Outdate(&s.Grant) {
			return text + "out of date: it now needs fewer approvals; request it again"
		}
		if g.refusal(func(r refusal) bool { return r.request == s.ID }).request == "" {
			return text + "refused, withdrawn or not approved in time" // another host may know
		}
		return text + "refused"
	}
	return "no longer has " + s.Policy
}
