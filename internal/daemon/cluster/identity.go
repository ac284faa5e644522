package cluster

import (
	"errors"
	"fmt"
	"sync"
)

// This file has the rule that decides whether an address belongs to the cluster. proof.go collects
// the evidence and enforces the verdict. "The servers" in docs/failover.md explains both to users.

// identity is what is known about the cluster that a kubeconfig leads to. A kubeconfig with another
// auth.Endpoint.Origin gets a new identity.
type identity struct {
	origin string
	server string // the kubeconfig's URL
	moved  bool   // the previous kubeconfig had another URL, and the discovered addresses were its cluster's

	mu         sync.Mutex    // guards the fields below, and those of each [proof]
	uid        string        // of the namespace kube-system; "": not known
	hidden     bool          // the cluster does not let the credential read the UID
	guessed    bool          // neither the kubeconfig's server nor the remembered UID has confirmed this
	remembered string        // the UID that the cluster had earlier
	epoch      int           // counts the changes of cluster; a proof of an earlier epoch is void
	changed    chan struct{} // closed and replaced after each verdict
}

// claim is what one probe has found out about the cluster behind an address.
type claim struct {
	kind claimKind
	uid  string // if kind is shown
	host bool   // it is a host's report, which the host has read with a credential of its own
	why  error  // why there is no UID
}

type claimKind uint8

const (
	// unanswered: the address was not asked, or has given no answer so far.
	unanswered claimKind = iota
	// shown: the address has shown a UID.
	shown
	// withheld: the address does not let the credential read the UID.
	withheld
	// unauthenticated: the address refuses the credential, or there is no credential at present.
	unauthenticated
)

// role is the position of an address among the cluster's addresses.
type role struct {
	own          bool // it is the kubeconfig's server, or an address that the server's name has now
	alone        bool // it is the kubeconfig's server, and there is no other direct route
	namedHost    bool // the kubeconfig lists it as a host, or it is a configured server beside hosts
	discovered   bool // it comes from EndpointSlices
	ownFails     bool // every address of the kubeconfig's server has failed its latest probe
	ready        bool // it passes this probe. A server that is starting forbids everything.
	proved       bool // it has a proof that still holds
	othersProved bool // another address has one
}

// standing is the right of an address to get requests.
type standing uint8

const (
	unproved standing = iota
	excused           // it is the kubeconfig's server and cannot be compared, but there is no better address
	proved
)

// errUnsettled is the verdict on other addresses while the kubeconfig's server may still answer.
var errUnsettled = errors.New("not used until the kubeconfig's server has shown which cluster this is")

// misfitError is the verdict on an address that is certainly not one of the cluster's.
type misfitError struct{ error }

func otherCluster(uid, want string) error {
	return misfitError{fmt.Errorf("belongs to another cluster: the UID of its kube-system namespace is %s, not %s", uid, want)}
}

// settled reports whether there is something to compare addresses with. id.mu is held.
func (id *identity) settled() bool { return id.uid != "" || id.hidden }

// judge returns the standing of an address after a claim. An error says why the address must not
// get requests. id.mu is held.
func (id *identity) judge(c claim, r role) (standing, error) {
	if err := id.learn(c, r); err != nil {
		return unproved, err
	}
	hides := c.kind == withheld
	switch {
	case c.kind == shown && c.uid == id.uid, hides && id.hidden:
		return proved, nil
	case c.kind == shown && id.uid != "":
		return unproved, otherCluster(c.uid, id.uid)
	case hides && r.namedHost && !c.host && (id.settled() || r.ownFails):
		return proved, nil // a host of v0.1.0 sends no report, and the client may not read the UID itself
	case r.proved && !c.host && c.kind != shown:
		return proved, nil // the process that gave the proof is still there
	case r.own && (hides || c.kind == unauthenticated) && (r.alone || !r.othersProved):
		return excused, nil
	case r.alone, r.own && !id.settled():
		return unproved, nil
	case !id.settled() && !r.ownFails:
		return unproved, errUnsettled
	case c.kind == shown:
		return unproved, errors.New("not proved to belong to the cluster: it shows a UID, but the kubeconfig's server has shown none to compare with")
	}
	return unproved, fmt.Errorf("not proved to belong to the cluster: %w", c.why)
}

// learn takes the cluster's identity from a claim, if the address has the authority for that: the
// kubeconfig's server has it first, and another address only while that server fails.
func (id *identity) learn(c claim, r role) error {
	hides := c.kind == withheld && r.ready
	decides := r.own && (!id.settled() || id.guessed)
	standsIn := !r.own && !id.settled() && r.ownFails && (id.remembered != "" || !id.moved || !r.discovered)
	switch {
	case c.kind == shown && (decides || r.alone || r.own && id.uid == ""):
		id.become(c.uid, false)
	case c.kind == shown && standsIn && id.remembered != "" && c.uid != id.remembered:
		return otherCluster(c.uid, id.remembered)
	case c.kind == shown && standsIn:
		id.become(c.uid, id.remembered == "")
	case c.kind == shown && id.hidden && id.uid == "" && (c.host || r.proved):
		id.uid, id.guessed = c.uid, true // its credential has a right that the others lack
	case c.kind == shown && c.uid == id.uid && (r.own || r.proved && !c.host):
		id.hidden = false
	case hides && !id.hidden && (decides || standsIn && id.remembered == ""):
		id.become("", !r.own)
	case hides && r.proved && !c.host && !r.namedHost:
		id.hidden = true // the credential has lost its right
	}
	return nil
}

// become sets the identity; without a UID, to that of a cluster that hides it.
func (id *identity) become(uid string, guessed bool) {
	if !id.settled() || id.uid != uid {
		id.epoch++
	}
	id.uid, id.hidden, id.guessed = uid, uid == "", guessed
}

// known returns the cluster's UID, or whether the cluster hides it. Both are zero until some
// address has told.
func (id *identity) known() (uid string, hidden bool) {
	id.mu.Lock()
	defer id.mu.Unlock()
	return id.uid, id.hidden && id.uid == ""
}
