package grant

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/webhook"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// Options are the dependencies of a [Service]. All except Confirmed and Pulse are required.
type Options struct {
	Store  *decision.Store
	Access *atomic.Pointer[accesscontrol.Access] // the current access rules; the service only reads them
	Users  *identify.Users

	// Decide calls do under the lock on decisions, after the peers' decisions have been applied.
	Decide func(ctx context.Context, do func() error) error
	// Commit sends the store's changes to the peers and applies them, which includes [Service.Refresh]. It
	// is called from inside Decide's callback.
	Commit func() error
	// Reapply takes the lock on decisions and applies them again, so that expired grants end.
	Reapply func()
	// ExchangeSoon sends the store's changes to the peers in the background.
	ExchangeSoon func()
	// Host returns this host's name among its peers; "" without gossip.
	Host func() string
	// Confirmed waits a moment for the peers, and returns what the latest decision about a
	// [gossip.GrantID] has done on each host; nil without gossip.
	Confirmed func(ctx context.Context, target string) *admin.Hosts

	Log        *zap.Logger
	Pulse      stall.Subject
	Event      func(admin.Event)
	Notify     func(webhook.Notice)
	NoticeLost func()
}

// Service manages the access requests of one host. [Service.Configure], [Service.Refresh] and [Service.EndRevoked]
// need the lock on decisions; the other methods are safe for concurrent use.
type Service struct {
	o           Options
	created     time.Time // the zero of moment.up
	clientQueue *clientQueue
	reports     chan Grant // changes of state, for the events, the log and the audit log
	notices     chan Grant // the same for the webhook, which must not wait for the audit log

	ledger    ledger  // guarded by the lock on decisions
	begun     bool    // likewise: Refresh has been called
	announced []Grant // likewise: the grants as of the last announcement

	configured atomic.Pointer[configured]
	current    atomic.Pointer[[]Grant] // pending and active, oldest first
	open       atomic.Pointer[[]Grant] // current, and then the suspended grants
	timed      atomic.Bool             // the passing of time can change open
	refusals   refusals
}

// configured is a configuration with the index of its requestable grants.
type configured struct {
	config *config.Configuration
	offers offers
}

// New returns a service without grants. [Service.Configure] has to be called next.
func New(o Options) *Service {
	s := &Service{
		o: o, created: time.Now(), clientQueue: newClientQueue(),
		reports: make(chan Grant, maxQueued), notices: make(chan Grant, maxQueued),
	}
	s.current.Store(new([]Grant))
	s.open.Store(new([]Grant))
	return s
}

// Configure sets the configuration that the next [Service.Refresh] applies.
func (s *Service) Configure(cfg *config.Configuration) {
	s.configured.Store(&configured{cfg, offersOf(cfg)})
}

// Refresh recomputes the grants from the store, the configuration and the clock, and announces
// the changes. It returns the active grants, for [accesscontrol.Access].
func (s *Service) Refresh() map[accesscontrol.GrantName]accesscontrol.Granted {
	current := s.ledger.grants(s.o.Store.Snapshot(), s.offers(), moment{time.Now().Round(0), time.Since(s.created)})
	next := slices.Clone(current)
	for _, g := range s.ledger.unpermitted {
		g.State = Suspended
		next = append(next, g)
	}
	s.current.Store(&current)
	s.open.Store(&next)
	s.timed.Store(len(next) > 0 || len(s.ledger.over) > 0 || s.ledger.early)
	holders := make([]string, 0, len(next))
	active := make(map[accesscontrol.GrantName]accesscontrol.Granted)
	for _, g := range next {
		holders = append(holders, g.Client)
		if g.State == Active {
			active[accesscontrol.GrantName(g.GrantName)] = accesscontrol.Granted{Request: g.ID, Until: g.Until}
		}
	}
	// The first call only loads the grants from the state file: the audit log and this host's name are not known
	// yet. The next call announces what has happened to them while kuberelay was stopped.
	if !s.begun {
		s.begun = true
		s.announced = slices.Concat(current, s.ledger.unpermitted, s.ledger.over)
		return active
	}
	if s.ledger.dropExpired(s.o.Store, s.o.Host()) {
		s.o.ExchangeSoon()
	}
	for _, g := range steps(s.announced, next) {
		s.announce(g)
	}
	s.announced = next
	s.o.Store.Remember(holders, s.o.Access.Load().Presented)
	return active
}

// EndRevoked ends the grants and requests of everybody whom a new revocation affects through an alias, such
// as their certificate's name. The store itself ends the grants held under the revoked name.
func (s *Service) EndRevoked(revoked string) {
	aliases := s.Aliases()
	covered := s.directory().Revoked(map[string]revocable.Record{revoked: s.o.Store.CoversHere(revoked)})
	var over []decision.GrantKey
	for _, g := range s.withSuspended() {
		asAlias := !covered.SparesNumber(revoked) && aliases.concerns(revoked, g.Client)
		byRecord := len(revocationsOf(covered, g.Client)) > 0
		if revoked != g.Client && (asAlias || byRecord) {
			over = append(over, g.stored)
		}
	}
	if len(over) > 0 {
		s.o.Store.Withdraw(over...)
		s.o.ExchangeSoon()
	}
}

func (s *Service) all() []Grant { return *s.current.Load() }

// withSuspended returns everything that can still be denied or ended.
func (s *Service) withSuspended() []Grant { return *s.open.Load() }

func (s *Service) offers() offers { return s.configured.Load().offers }

func (s *Service) directory() *identify.Directory { return s.o.Access.Load().Directory }

// byName returns the grant that has a name; nil if there is none.
func byName(all []Grant, name decision.GrantName) *Grant {
	if i := slices.IndexFunc(all, func(g Grant) bool { return g.GrantName == name }); i >= 0 {
		return &all[i]
	}
	return nil
}
