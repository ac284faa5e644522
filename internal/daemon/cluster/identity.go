package cluster

import (
	"errors"
	"fmt"
	"sync"

	"github.com/kuberelay/kuberelay/auth/source"
)

// This file has the rule that decides whether an address belongs to the cluster. proof_probe.go
// collects the evidence, and proof.go enforces the verdict. "What an address must prove" in
// docs/failover.md explains the rule to users.

// identity is what is known about the cluster that a kubeconfig leads to. A kubeconfig with another
// auth.Endpoint.Origin gets a new identity.
type identity struct {
	origin string
	server string // the kubeconfig's URL
	moved  bool   // the previous kubeconfig had another URL, and the discovered addresses were for that cluster

	mu         sync.Mutex      // guards the fields below, and those of each [proof]
	uid        string          // the UID of the namespace kube-system; empty if it is not known
	hidden     bool            // the cluster does not let the credential read the UID
	guessed    bool            // neither the kubeconfig's server nor the remembered UID has confirmed the identity
	several    bool            // the kubeconfig's name has had several addresses, or another one was configured or has had a proof
	shownBy    string          // the key of the first address that has shown uid to this process
	shownTwice bool            // another address has shown it too, so that every write needs a proof
	readWith   source.Identity // the credential with which uid was last read; zero if a host has reported it
	remembered string          // the UID that the cluster had earlier
	epoch      int             // incremented when the identity changes; a proof from an earlier epoch is void
	changed    chan struct{}   // closed and replaced after each verdict
}

// claim is what one probe has found out about the cluster behind an address.
type claim struct {
	kind         claimKind
	uid          string          // set if kind is shown
	host         bool            // the claim is from a host's report, so the host has read it with its own credential
	credential   source.Identity // with which the address was asked
	why          error           // why there is no UID
	noCredential bool            // the reason is that kuberelay has no credential that the address accepts
}

type claimKind uint8

const (
	// unanswered means that the address was not asked, has not answered, or refuses the credential.
	unanswered claimKind = iota
	// shown means that the address has shown a UID.
	shown
	// withheld means that the address does not let the credential read the UID.
	withheld
	// unfamiliar means that the address has given an answer that is neither Kubernetes' nor a host's.
	unfamiliar
)

// role describes an address in relation to the cluster's other addresses.
type role struct {
	own          bool // it is the kubeconfig's server, or an address that the server's name has now
	alone        bool // it is the kubeconfig's server, and the cluster has never had several
	namedHost    bool // the kubeconfig lists it as a host, or it is a configured server beside hosts
	discovered   bool // it comes from EndpointSlices
	ownFails     bool // every address of the kubeconfig's server has failed its latest probe
	ready        bool // it passes this probe; a 403 counts only then, since a starting server forbids everything
	proved       bool // it has a proof that still holds
	othersProved bool // another address has a proof, and is not DOWN
	foreign      bool // the last UID that it showed was another cluster's
}

// exempt reports whether an address gets requests without a proof: it is the kubeconfig's server,
// and no address is known to be better. For writes, see [prover.vouch].
func (r role) exempt() bool { return r.own && !r.foreign && (r.alone || !r.othersProved) }

// errUnsettled is the verdict on other addresses while the kubeconfig's server may still answer.
var errUnsettled = errors.New("not used until the kubeconfig's server has shown which cluster this is")

// foreignAddressError is the verdict on an address that certainly does not belong to the cluster.
type foreignAddressError struct{ error }

func (e foreignAddressError) Unwrap() error { return e.error }

var errOtherUID = errors.New("belongs to another cluster")

func otherCluster(uid, want string) error {
	return foreignAddressError{fmt.Errorf("%w: the UID of its kube-system namespace is %s, not %s", errOtherUID, uid, want)}
}

// settled reports whether the cluster's UID is known or known to be hidden, so that addresses can
// be compared with it. id.mu is held.
func (id *identity) settled() bool { return id.uid != "" || id.hidden }

// judge reports whether an address has a proof after a claim. An error says why the address must
// not get requests. id.mu is held.
func (id *identity) judge(c claim, r role) (proved bool, err error) {
	if err := id.learn(c, r); err != nil {
		return false, err
	}
	hides := c.kind == withheld
	switch {
	case c.kind == shown && c.uid == id.uid:
		return true, nil
	case c.kind == shown && id.uid != "":
		return false, otherCluster(c.uid, id.uid)
	case r.foreign:
		return false, errors.New("has belonged to another cluster, and has not shown this one's UID since")
	case hides && id.hidden:
		return true, nil
	case hides && r.namedHost && !c.host && (id.settled() || r.ownFails):
		return true, nil // a host of v0.1.0 sends no report, and the client may not read the UID itself
	case r.proved && !c.host && (hides || c.kind == unanswered):
		return true, nil // the process that gave the proof is still there
	case r.exempt():
		return false, nil
	case !id.settled() && !r.ownFails && !r.own:
		return false, errUnsettled
	case c.kind == shown:
		return false, errors.New("not proved to belong to the cluster: it shows a UID, but the kubeconfig's server has shown none to compare with")
	}
	return false, fmt.Errorf("not proved to belong to the cluster: %w", c.why)
}

// learn takes the cluster's identity from a claim, if the address is entitled to define it. The
// kubeconfig's server always is. Another address is entitled only while that server fails.
func (id *identity) learn(c claim, r role) error {
	hides := r.ready && (c.kind == withheld || c.kind == unfamiliar && r.own) // a gateway may have error pages
	decides := r.own && (!id.settled() || id.guessed)
	standsIn := !r.own && !id.settled() && r.ownFails && (id.remembered != "" || !id.moved || !r.discovered)
	switch {
	case c.kind == shown && (decides || r.alone || r.own && id.uid == ""):
		id.setUID(c.uid, false)
	case c.kind == shown && standsIn && id.remembered != "" && c.uid != id.remembered:
		return otherCluster(c.uid, id.remembered)
	case c.kind == shown && standsIn:
		id.setUID(c.uid, id.remembered == "")
	case c.kind == shown && id.hidden && id.uid == "" && (c.host || r.proved):
		id.uid, id.guessed = c.uid, true // this address's credential may read the UID, although the others may not
	case c.kind == shown && c.uid == id.uid && (r.own || r.proved && !c.host):
		id.hidden = false
	case hides && !id.hidden && (decides || standsIn && id.remembered == ""):
		id.setUID("", !r.own)
	case hides && c.kind == withheld && r.proved && !c.host && !r.namedHost:
		id.hidden = true // the credential may no longer read the UID
	case c.kind == withheld && !c.host && r.exempt() && id.readWith != source.Identity{} && c.credential != id.readWith:
		// The user has logged in with fewer permissions. Go on as a new process would.
		id.hidden, id.shownBy, id.shownTwice = id.hidden || r.ready, "", false
	}
	return nil
}

// setUID sets the identity. An empty uid means that the cluster hides its UID.
func (id *identity) setUID(uid string, guessed bool) {
	if !id.settled() || id.uid != uid {
		id.epoch++
		id.shownBy, id.shownTwice = "", false
	}
	id.uid, id.hidden, id.guessed = uid, uid == "", guessed
}

// known returns the cluster's UID, or whether the cluster hides it. Both results are zero until
// some address has answered.
func (id *identity) known() (uid string, hidden bool) {
	id.mu.Lock()
	defer id.mu.Unlock()
	return id.uid, id.hidden && id.uid == ""
}
