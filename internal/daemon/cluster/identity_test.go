package cluster

import (
	"errors"
	"testing"
)

func TestTheRuleForAddresses(t *testing.T) {
	type state struct {
		uid, remembered        string
		hidden, guessed, moved bool
	}
	const (
		allowed = "allowed without a proof"
		misfit  = "of another cluster"
		waits   = "waits for the kubeconfig's server"
		refused = "not proved"
		passes  = "proved"
	)
	var (
		prod, hidden, unknown = state{uid: "prod"}, state{hidden: true}, state{}
		showsProd, showsOther = claim{kind: shown, uid: "prod"}, claim{kind: shown, uid: "other"}
		silent, forbids, page = claim{}, claim{kind: withheld}, claim{kind: unfamiliar}
		own, other, standIn   = role{own: true, ready: true}, role{ready: true}, role{ready: true, ownFails: true}
	)
	for _, test := range []struct {
		name   string
		before state
		claim  claim
		role   role
		want   string
		after  state
	}{
		{"the kubeconfig's server says which cluster it is", unknown, showsProd, own, passes, prod},
		{"it does so in spite of an earlier UID", state{remembered: "other"}, showsProd, own, passes, state{uid: "prod", remembered: "other"}},
		{"it is used before it has said so", unknown, silent, own, allowed, unknown},
		{"the others wait for it", unknown, showsOther, other, waits, unknown},
		{"the same UID is a proof", prod, showsProd, other, passes, prod},
		{"another UID is refused", prod, showsOther, other, misfit, prod},
		{"also at the kubeconfig's server", prod, showsOther, own, misfit, prod},
		{"unless that is the only one", prod, showsOther, role{own: true, alone: true}, passes, state{uid: "other"}},
		{"no answer is no proof", prod, silent, other, refused, prod},
		{"not even at the kubeconfig's server, while another has one", prod, silent, role{own: true, othersProved: true}, refused, prod},
		{"that server needs none while no other has one", prod, silent, own, allowed, prod},
		{"unless it has shown another cluster", prod, silent, role{own: true, foreign: true}, refused, prod},
		{"which a 403 does not make up for", hidden, forbids, role{own: true, foreign: true}, refused, hidden},
		{"only the right UID does", prod, showsProd, role{own: true, foreign: true}, passes, prod},
		{"a web page is no proof", hidden, page, other, refused, hidden},
		{"not at a listed host either", prod, page, role{namedHost: true}, refused, prod},
		{"and it ends a proof", prod, page, role{ready: true, proved: true}, refused, prod},
		{"the kubeconfig's server may be a gateway that hides the UID with one", unknown, page, own, allowed, hidden},
		{"nor where the cluster hides its UID", hidden, silent, other, refused, hidden},
		{"a 403 is no proof where the cluster shows its UID", prod, forbids, other, refused, prod},
		{"not even at the kubeconfig's server, beside one with a proof", prod, forbids, role{own: true, ready: true, othersProved: true}, refused, prod},
		{"a server with a proof keeps it while it is busy", prod, silent, role{proved: true}, passes, prod},
		{"a host does not, because a reload may have changed its cluster", prod, claim{host: true}, role{proved: true}, refused, prod},
		{"a cluster may hide its UID", unknown, forbids, own, passes, hidden},
		{"a server that is starting does not decide that", unknown, forbids, role{own: true}, allowed, unknown},
		{"then a 403 is all that can be shown", hidden, forbids, other, passes, hidden},
		{"and a UID is a difference", hidden, showsOther, other, refused, hidden},
		{"except at a host, which has its own credential", hidden, claim{kind: shown, uid: "prod", host: true}, other, passes, state{uid: "prod", hidden: true, guessed: true}},
		{"the credential may lose its right", prod, forbids, role{ready: true, proved: true}, passes, state{uid: "prod", hidden: true}},
		{"and get it back", state{uid: "prod", hidden: true}, showsProd, role{ready: true, proved: true}, passes, prod},
		{"a host without reports passes if the user has named it", prod, forbids, role{namedHost: true}, passes, prod},
		{"one that sends reports does not", prod, claim{kind: withheld, host: true}, role{namedHost: true}, refused, prod},
		{"while the kubeconfig's server fails, the remembered UID counts", state{remembered: "prod"}, showsProd, standIn, passes, state{uid: "prod", remembered: "prod"}},
		{"and refuses another", state{remembered: "prod"}, showsOther, standIn, misfit, state{remembered: "prod"}},
		{"and a 403", state{remembered: "prod"}, forbids, standIn, refused, state{remembered: "prod"}},
		{"without one, the first answer counts", unknown, showsOther, standIn, passes, state{uid: "other", guessed: true}},
		{"until the kubeconfig's server answers", state{uid: "other", guessed: true}, showsProd, own, passes, prod},
		{"but not that of the previous kubeconfig's servers", state{moved: true}, showsOther, role{ownFails: true, discovered: true}, refused, state{moved: true}},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := test.before
			id := &identity{uid: b.uid, remembered: b.remembered, hidden: b.hidden, guessed: b.guessed, moved: b.moved}
			test.claim.why = errors.New("no UID")
			proved, err := id.judge(test.claim, test.role)
			got := refused
			switch {
			case errors.As(err, new(foreignAddressError)):
				got = misfit
			case errors.Is(err, errUnsettled):
				got = waits
			case proved:
				got = passes
			case err == nil:
				got = allowed
			}
			if after := (state{id.uid, id.remembered, id.hidden, id.guessed, id.moved}); got != test.want || after != test.after {
				t.Errorf("%s, and the identity is %+v; want %s and %+v", got, after, test.want, test.after)
			}
		})
	}
}
