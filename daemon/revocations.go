package daemon

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/daemon/decision"
)

// Revoke refuses the requests of a client, of one person as CLIENT/PERSON, or with one piece
// of evidence as [identify.Identity.ID] has it, from now on, on all hosts that gossip, and ends
// what it has open; it returns how much that was. A token stands for its name: see
// [identify.Directory.NameOfToken]. The zero time means until [Daemon.Unrevoke]. It is an error
// if the name can match nobody; other errors are as of [Daemon.Drain].
func (d *Daemon) Revoke(client string, until time.Time, reason string) (ended int, err error) {
	effect, err := d.decisions.revoke(context.Background(), d.nameOf(client), until, d.access.Load().Directory.Scrub(reason), permitted)
	return effect.Ended, err
}

// Unrevoke gives a client its rights back, on all hosts that gossip.
func (d *Daemon) Unrevoke(client string) error {
	_, err := d.decisions.unrevoke(context.Background(), d.nameOf(client), permitted)
	return err
}

// nameOf returns a name as revocations have it, without a secret.
func (d *Daemon) nameOf(typed string) string {
	directory := d.access.Load().Directory
	return identify.CleanName(directory.Scrub(directory.NameOfToken(typed)))
}

// A permit returns why rights may not be given back. It is called while deciding is held.
type permit func() error

func permitted() error { return nil }

// order carries out what an operator orders through the control socket, and reports what that has
// done on each host.
func (s *decisions) order(ctx context.Context, o admin.RevokeOrder) (done admin.Revoked, err error) {
	done = admin.Revoked{Client: s.daemon.nameOf(o.Client), Until: o.Until}
	may := func() error {
		return &admin.InvalidError{Err: fmt.Errorf("%s has just been revoked for longer: repeat the command to shorten that", done.Client)}
	}
	if o.Lift && !s.store.IsRevoked(done.Client) { // a mistyped name may be a secret, and is not recorded
		if err := s.revocable(done.Client); err != nil {
			return done, err
		}
	}
	if o.Lift || s.shortens(done.Client, o.Until) {
		if may, err = s.permit(ctx, o); err != nil {
			return done, err
		}
	}
	var here decision.Effect
	if o.Lift {
		var lifted bool
		lifted, err = s.unrevoke(ctx, done.Client, may)
		done.Unchanged = !lifted
	} else {
		here, err = s.revoke(ctx, done.Client, o.Until, o.Reason, may)
	}
	if err != nil || done.Unchanged {
		return done, err
	}
	done.Cut, done.Hosts = here.Ended, s.daemon.peers.Hosts(ctx, gossip.Revoke, gossip.ClientID(done.Client), here)
	called := here.Used || done.Hosts != nil && slices.ContainsFunc(done.Hosts.Applied, func(h admin.HostEffect) bool { return h.Used })
	done.Unseen = !called && strings.Contains(done.Client, "/") && !identify.IsEvidence(done.Client)
	return done, nil
}

// shortens reports whether a revocation until a time would replace one that lasts longer.
func (s *decisions) shortens(client string, until time.Time) bool {
	before, revoked := s.daemon.access.Load().Revoked[client]
	return revoked && !until.IsZero() && (before.IsZero() || before.After(until))
}

// permit records an order that gives rights back, and returns the check that its operator is not
// revoked. root and kuberelay's own user never are: either can rewrite the state file, and
// somebody has to be able to undo a revocation of everybody.
func (s *decisions) permit(ctx context.Context, o admin.RevokeOrder) (permit, error) {
	var users []approver
	for _, uid := range o.Users {
		if uid == 0 || int64(uid) == int64(os.Geteuid()) {
			continue
		}
		user, err := userOf(ctx, s.daemon.access.Load().Directory, uid)
		if err != nil {
			return nil, &admin.InvalidError{Err: fmt.Errorf("nobody who is revoked may lift or shorten a revocation: %w", err)}
		}
		users = append(users, user)
	}
	return func() error {
		for _, user := range users {
			if name := s.aliases().revocationOf(user); name != "" {
				return &admin.InvalidError{Err: fmt.Errorf("you (%s) are revoked as %s, and cannot lift or shorten a revocation: ask another operator, or log in as root", user, name)}
			}
		}
		return nil
	}, o.Record()
}

// lookupTime is how long a revocation waits for the system's user database.
const lookupTime = 500 * time.Millisecond

func (s *decisions) revoke(ctx context.Context, client string, until time.Time, reason string, may permit) (effect decision.Effect, err error) {
	if err := s.revocable(client); err != nil {
		return effect, err
	}
	if err := s.matchable(ctx, client); err != nil {
		return effect, &admin.InvalidError{Err: fmt.Errorf("nothing was revoked, because %s can match nobody on this host: %w", client, err)}
	}
	// Not Daemon.reloading: a reload that hangs must not delay a revocation. And not ctx: an
	// operator who loses their connection still wants it.
	if err := s.deciding.await(context.WithoutCancel(ctx), slowDecision); err != nil {
		return effect, err
	}
	defer s.deciding.Unlock()
	s.followPeers()
	if s.shortens(client, until) {
		if err := may(); err != nil {
			return effect, err
		}
	}
	before := s.store.Snapshot()
	err = s.store.Revoke(client, until, reason)
	s.apply(before)
	return s.effects.take(decision.Target{Client: client}), errors.Join(err, s.exchange())
}

// revocable returns an error unless a name is that of a client, or has the form of a person's or
// of evidence.
func (s *decisions) revocable(name string) (err error) {
	a := s.daemon.access.Load()
	switch client, person, one := strings.Cut(name, "/"); {
	case strings.Contains(name, secret.Redacted):
		err = errors.New("the name has a secret in it: to revoke a token, give it alone, best on standard input (kuberelay revoke -)")
	case identify.IsEvidence(name):
		err = identify.CheckEvidence(name)
	case a.Clients[client] == nil:
		return &admin.NotFoundError{Kind: "client", Name: client, Have: slices.Sorted(maps.Keys(a.Clients))}
	case one:
		err = a.Directory.CheckPerson(client, person)
	}
	if err != nil {
		return &admin.InvalidError{Err: err}
	}
	return nil
}

// matchable returns why nobody can call or approve under a name, as far as the configuration
// shows that. What is revoked already can be revoked again, for another time.
func (s *decisions) matchable(ctx context.Context, name string) error {
	known := s.aliases()
	d := known.access.Directory
	if _, revoked := known.access.Revoked[name]; revoked {
		return nil
	}
	if uid, is := identify.UIDOf(name); is {
		ctx, cancel := context.WithTimeout(ctx, lookupTime)
		defer cancel()
		// The lookup also finds the persons whose grants have to end.
		if user, _ := userOf(ctx, d, uid); ctx.Err() != nil || approves(known.config, user) {
			return nil
		}
	}
	if identify.IsEvidence(name) {
		return d.CheckPresentable(name)
	}
	client, _, one := strings.Cut(name, "/")
	if c := clientOf(known.config, client); one && c != nil && c.People != nil {
		return canName(c, d.Unprefixed(name))
	}
	return nil
}

// approves reports whether somebody is an approver of any grant.
func approves(cfg *config.Configuration, a approver) bool {
	for i := range cfg.Clients {
		for _, g := range cfg.Clients[i].Grants {
			if g.OnRequest == nil {
				continue
			}
			if _, listed := (approvers{listed: g.OnRequest.Approvers}).entry(a); listed {
				return true
			}
		}
	}
	return false
}

// canName returns why no match of a client gives a person the name, which is without the prefix.
func canName(c *config.Client, person string) error {
	var only []string
	for _, m := range c.Match {
		switch {
		case m.UnixUser != "":
			only = append(only, m.UnixUser)
		case m.Certificate != nil && m.Certificate.CommonName != "":
			only = append(only, m.Certificate.CommonName)
		case m.OIDC != nil && c.People.Claim == "email" && !strings.Contains(person, "@"):
			only = append(only, "e-mail addresses")
		default:
			return nil
		}
	}
	if slices.ContainsFunc(only, func(name string) bool { return identify.SamePerson(name, person) }) {
		return nil
	}
	return fmt.Errorf("the people of client %s have only these names: %s", c.Name, strings.Join(slices.Compact(only), ", "))
}

func (s *decisions) unrevoke(ctx context.Context, client string, may permit) (lifted bool, err error) {
	if err := s.deciding.await(ctx, slowDecision); err != nil {
		return false, err
	}
	defer s.deciding.Unlock()
	s.followPeers()
	if err := may(); err != nil {
		return false, err
	}
	before := s.store.Snapshot()
	// What is revoked can be lifted even if it is not configured here, or not any more.
	if lifted = s.store.IsRevoked(client); !lifted {
		if err := s.revocable(client); err != nil {
			return false, err
		}
	}
	if err := s.store.Unrevoke(client); err != nil {
		return false, err
	}
	s.apply(before)
	if err := s.exchange(); lifted || err != nil {
		return lifted, err
	}
	if whole, _, person := strings.Cut(client, "/"); person && !identify.IsEvidence(client) && s.store.IsRevoked(whole) {
		return false, &admin.InvalidError{Err: fmt.Errorf("%s is refused because %s is revoked: kuberelay revoke %s --lift", client, whole, whole)}
	}
	return false, nil
}
