package doctor

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Token reports which client of the configuration in o.File a bearer token authenticates, and which user
// each cluster would see, or why the token is refused. No finding contains the token.
func Token(ctx context.Context, o Options, token secret.String) []Finding {
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	d := &doctor{options: o, now: time.Now}
	found, cfg := d.file()
	if cfg == nil {
		return d.withConfigFlag(found)
	}
	found = slices.DeleteFunc(found, func(f Finding) bool { return f.Verdict != Failed })
	clients, done, err := clientDirectory(cfg)
	defer done()
	if err != nil {
		return found // the configuration's findings have the reason
	}
	f := &findings{of: "token", list: found}
	if strings.HasPrefix(token.Reveal(), "kuberelay-m1.") {
		f.fail("identity", "as its user, run kubectl auth whoami",
			"it is a token of kuberelay credential, which only the running process can verify")
		return f.list
	}
	r := &http.Request{Header: http.Header{"Authorization": {"Bearer " + token.Reveal()}}}
	who, err := clients.Identify(ctx, r, &identify.Peer{},
		identify.NewAccepted([]identify.Method{identify.Bearer, identify.OIDC}))
	if err != nil {
		refused(f, "identity", err)
		return f.list
	}
	f.ok("identity", "it is %s, by %s", who.Name(), who.ID())
	if !who.Expires.IsZero() {
		f.ok("validity", "%s", d.until(who.Expires))
	}
	accepts := func(l config.Listener) bool { return who.AcceptedBy(identify.NewAccepted(l.Identify)) }
	if !slices.ContainsFunc(cfg.Listeners, accepts) {
		f.fail("listeners", "add "+who.Method()+" to the identify of a listener", "no listener accepts it")
	}
	others := grantsOf(ctx, f, cfg, clients, &who)
	used := slices.Concat(others, []identify.Identity{who})
	passedOver(f, clients, used)
	d.revoked(ctx, f, cfg, clients, used)
	return d.withConfigFlag(f.list)
}

// grantsOf adds the grants that apply to an identity. It returns its identities in the clients to which it falls through.
func grantsOf(
	ctx context.Context, f *findings, cfg *config.Configuration, clients *identify.Directory, who *identify.Identity,
) (others []identify.Identity) {
	before := len(f.list)
	for i := range cfg.Clusters {
		cluster := cfg.Clusters[i].Name
		there := clients.For(ctx, *who, cluster)
		of := ""
		if there.Client != who.Client {
			of = " of client " + there.Client
			others = append(others, there)
		}
		client := &cfg.Clients[slices.IndexFunc(cfg.Clients, func(c config.Client) bool { return c.Name == there.Client })]
		for j := range client.Grants {
			if g := &client.Grants[j]; g.Cluster == cluster {
				granted(f, cfg, g, of, clients, &there)
			}
		}
	}
	if len(f.list) == before {
		f.fail("grant", "add one to the client", "client %s has no grant", who.Client)
	}
	return others
}

// passedOver names the clients that a token matches, and that apply at no cluster. used are the identities that do.
func passedOver(f *findings, clients *identify.Directory, used []identify.Identity) {
	names := slices.DeleteFunc(used[0].Names(clients), func(name string) bool {
		return slices.ContainsFunc(used, func(i identify.Identity) bool { return i.Name() == name })
	})
	if len(names) > 0 {
		f.ok("client", "only one client applies at a cluster, so these matches do not count: %s", message.List(names))
	}
}

// refused adds the error that the client gets, or the logged error if that has more detail.
func refused(f *findings, check string, err error) {
	e := message.AdviceError{Problem: err.Error()}
	if advised, ok := errors.AsType[*message.AdviceError](err); ok {
		e = *advised
	}
	if r, ok := errors.AsType[*identify.Refusal](err); ok {
		e.Problem = cmp.Or(r.Detail, r.Problem)
		e.Advice = r.Advice
		if r.Reason == identify.ReasonIssuerUnavailable && r.Err != nil {
			e.Problem = r.Err.Error()
			e.Advice = diagnosis.IssuerRemedy(oidcclient.Cause(r.Err))
		}
	}
	advice := strings.ReplaceAll(e.Advice, "ask an administrator to ", "") // the reader is one
	f.fail(check, cmp.Or(advice, "use another token"), "%s", e.Problem)
}

// granted adds the user that a grant's cluster sees. of follows the policy's name.
func granted(f *findings, cfg *config.Configuration, g *config.Grant, of string, clients *identify.Directory, who *identify.Identity) {
	at := "cluster " + g.Cluster + ", policy " + g.Policy + of
	if g.OnRequest != nil {
		at += " on request"
	}
	if g.Refused {
		f.fail("grant", "correct what kuberelay check reports", "%s: is refused, because of an empty value", at)
		return
	}
	if g.Impersonate.User == "" {
		f.ok("grant", "%s: as the user of credential %s", at, g.Credential)
		return
	}
	user := g.Impersonate.User
	groups := g.Impersonate.Groups
	if g.Impersonate.ForPeople() {
		claim := g.Impersonate.GroupClaim()
		brought, err := who.Groups(clients, claim)
		if err != nil {
			refused(f, "grant", err)
			return
		}
		as, err := g.Impersonate.Template().For(who.Person, brought)
		if err == nil && strings.Contains(g.Impersonate.User, header.PersonMark) {
			err = cfg.UserNameCheck()(who, g.Cluster, as.User())
		}
		if err != nil {
			refused(f, "grant", err)
			return
		}
		user = as.User()
		groups = as.Groups()
		if g.Impersonate.GroupsFrom != nil && len(brought) == 0 {
			f.warn("groups", "if the person has groups, correct groupsFrom.claim, or have the issuer add it to ID tokens, not only to its userinfo endpoint (in oidc-provider: conformIdTokenClaims: false)",
				"the token has no groups in the claim %s", claim)
		}
	}
	f.ok("grant", "%s: as user %s, in %s", at, user, cmp.Or(strings.Join(groups, ", "), "no group"))
}

// revoked asks the running process for its revocations, and adds each that refuses one of the identities.
func (d *doctor) revoked(ctx context.Context, f *findings, cfg *config.Configuration, clients *identify.Directory, all []identify.Identity) {
	ctx, cancel := d.step(ctx)
	defer cancel()
	s, err := fetchStatus(ctx, cfg.Admin.ControlSocket)
	if err != nil {
		f.warn("revocation", "run this on a host where kuberelay serves, with access to admin.controlSocket",
			"no running process can be asked whether it is revoked")
		return
	}
	names := revocationsOfIdentities(clients, s.Clients, all)
	for _, name := range names {
		f.fail("revocation", "to admit it again, run kuberelay revoke --lift "+message.ShellWord(name),
			"an operator has revoked %s", name)
	}
	if len(names) == 0 {
		f.ok("revocation", "it is not revoked")
	}
}
