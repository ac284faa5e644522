// Package credcheck finds out which configured credentials a cluster refuses, so that the host can
// report that it cannot serve the clients of these credentials.
//
// When a cluster refuses a client's request, the credential is only marked as suspect. The host then
// checks it with a separate request. The check is repeated until the cluster accepts the credential again,
// because proxies send no requests to a host that reports a refusal.
//
// It also checks that impersonation with a credential has an effect, which a gateway can prevent.
package credcheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// interval is the time between two rounds of checks. Only suspect and refused credentials are checked.
	interval = time.Second
	// disputeInterval is the time between two checks of a credential that only some servers accept.
	disputeInterval = 30 * time.Second
	// checkTimeout bounds one check.
	checkTimeout = 5 * time.Second
)

// Use names a credential and the cluster that it is used with.
type Use struct{ Credential, Cluster string }

// Monitor knows which credentials are refused. The zero value is ready, and safe for concurrent use.
type Monitor struct {
	roleless sync.Map // by Use: true if the last refusal was for lack of permission to impersonate

	suspect sync.Map              // by Use: the time.Time from which a check is due
	refused atomic.Pointer[[]Use] // sorted; stored under mu
	mu      sync.Mutex

	impersonations sync.Map // by Use: an *impersonation
	everIgnored    sync.Map // those of impersonations that [Monitor.Describe] has to look at
}

// Watched is a credential that reports refusals to a [Monitor]. It can be compared with ==.
type Watched struct {
	*auth.Credential
	monitor       *Monitor
	use           Use
	impersonation *impersonation
}

// Watch wraps a credential for use in client requests, so that a refusal triggers a check.
func (m *Monitor) Watch(use Use, c *auth.Credential) Watched {
	return Watched{c, m, use, m.impersonationOf(use)}
}

// Refused calls [auth.Credential.Refused], and makes the monitor check the credential.
func (w Watched) Refused(ctx context.Context, l *auth.Lease) (*auth.Lease, error) {
	w.MarkSuspect()
	return w.Credential.Refused(ctx, l)
}

// Unwrap returns the credential.
func (w Watched) Unwrap() *auth.Credential { return w.Credential }

// MarkSuspect marks the credential as suspect, so that the monitor checks it.
func (w Watched) MarkSuspect() { w.monitor.MarkSuspect(w.use) }

// MarkSuspect is [Watched.MarkSuspect] for a credential that no request has used.
func (m *Monitor) MarkSuspect(use Use) { m.suspect.Store(use, time.Time{}) }

// IsRefused reports whether [Monitor.Err] has an error for the credential.
func (w Watched) IsRefused(impersonates bool) bool { return w.monitor.Err(w.use, impersonates) != nil }

func (m *Monitor) all() []Use {
	if refused := m.refused.Load(); refused != nil {
		return *refused
	}
	return nil
}

// Err returns an error if the latest check has found that the cluster refuses the credential. Missing
// roles count only for a grant that impersonates.
func (m *Monitor) Err(use Use, impersonates bool) error {
	if _, refused := slices.BinarySearchFunc(m.all(), use, compare); !refused {
		return nil
	}
	if m.cause(use) != cause.MissingRoles {
		return fmt.Errorf("cluster %s refuses the credential %s", use.Cluster, use.Credential)
	}
	if !impersonates {
		return nil
	}
	return fmt.Errorf("cluster %s refuses the credential %s: %s", use.Cluster, use.Credential, explain(cause.MissingRoles))
}

// cause returns why a credential is refused.
func (m *Monitor) cause(use Use) cause.Cause {
	if roleless, _ := m.roleless.Load(use); roleless == any(true) {
		return cause.MissingRoles
	}
	return cause.CredentialRefused
}

func explain(why cause.Cause) string {
	return why.Text() + ": " + why.Remedy(cause.Reader{Operator: true})
}

// Describe adds to the status of a credential which clusters refuse it.
func (m *Monitor) Describe(s admin.CredentialStatus) admin.CredentialStatus {
	for key, i := range m.everIgnored.Range {
		if use := key.(Use); use.Credential == s.Name && i.(*impersonation).ignored.Load() != nil {
			s.Cause = string(cause.ImpersonationIgnored)
			s.Error = "cluster " + use.Cluster + " ignores impersonation"
		}
	}
	var clusters []string
	for _, use := range m.all() {
		if use.Credential == s.Name {
			clusters = append(clusters, use.Cluster)
		}
	}
	if len(clusters) > 0 {
		why := m.cause(Use{s.Name, clusters[0]})
		s.Refused = true
		s.Cause = string(why)
		s.Error = "refused by cluster " + strings.Join(clusters, ", ") + "; " + why.Text()
	}
	return s
}

// Options are what [Monitor.Run] needs. All but Disputed, LacksRoles and Next are required.
type Options struct {
	// Check asks the cluster whether it refuses the credential. An error means that the result is unknown.
	Check func(context.Context, Use) (refused bool, err error)
	// Disputed reports whether only some servers accept the credential. It is then checked again: they may
	// merely have cached a credential that was revoked.
	Disputed func(Use) bool
	// LacksRoles checks whether an accepted credential lacks the permission to impersonate any of its users.
	LacksRoles func(context.Context, Use) (bool, error)
	// Next returns the credential on which the host's readiness for a cluster now depends, or "". It is
	// checked when another credential becomes refused: both may fail for the same reason, and its clients may
	// send too few requests to reveal that.
	Next  func(cluster string) string
	Log   *zap.Logger
	Event func(admin.Event)
}

var checkGuard = guard.At("check of a refused credential")

// Run checks suspect and refused credentials until ctx ends. Each has at most one check in flight. Checks are
// independent, so that an unresponsive cluster does not keep another one unready.
func (m *Monitor) Run(ctx context.Context, o Options) {
	var checks sync.WaitGroup
	defer checks.Wait()
	var running sync.Map // the keys are Uses
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		due := map[Use]bool{}
		for use, at := range m.suspect.Range {
			if !time.Now().Before(at.(time.Time)) {
				due[use.(Use)] = true
			}
		}
		for _, use := range m.all() {
			due[use] = true
		}
		for use := range due {
			if _, busy := running.LoadOrStore(use, nil); !busy {
				m.suspect.Delete(use)
				checkGuard.GoIn(&checks, func() { m.check(ctx, o, use) }, func() { running.Delete(use) })
			}
		}
	}
}

func compare(a, b Use) int {
	return cmp.Or(cmp.Compare(a.Credential, b.Credential), cmp.Compare(a.Cluster, b.Cluster))
}

func (m *Monitor) check(ctx context.Context, o Options, use Use) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	refused, err := o.Check(ctx, use)
	if o.Disputed != nil && o.Disputed(use) {
		m.suspect.LoadOrStore(use, time.Now().Add(disputeInterval))
	}
	roleless := false
	if err == nil && !refused && o.LacksRoles != nil {
		roleless, err = o.LacksRoles(ctx, use)
		refused = roleless
	}
	if err == nil && refused {
		m.roleless.Store(use, roleless)
	}
	if err != nil || !m.set(use, refused) {
		return
	}
	log := o.Log.With(zap.String("credential", use.Credential), zap.String("cluster", use.Cluster))
	text := " is no longer refused"
	if refused {
		text = " is refused"
		log.Error("the cluster refuses the credential; " + explain(m.cause(use)))
		if o.Next != nil {
			if next := o.Next(use.Cluster); next != "" {
				m.MarkSuspect(Use{next, use.Cluster})
			}
		}
	} else {
		log.Info("the cluster no longer refuses the credential")
	}
	o.Event(admin.Event{Kind: admin.EventCredential, Cluster: use.Cluster, Text: "credential " + use.Credential + text})
}

// set records the result of a check, and reports whether it differs from the last one.
func (m *Monitor) set(use Use, refused bool) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := slices.Clone(m.all())
	at, was := slices.BinarySearchFunc(all, use, compare)
	switch {
	case refused == was:
		return false
	case refused:
		all = slices.Insert(all, at, use)
	default:
		all = slices.Delete(all, at, at+1)
	}
	m.refused.Store(&all)
	return true
}
