package verify

import (
	"errors"
	"strings"
	"testing"
)

func TestWhatAResponseMeansForTheAddressAndTheCluster(t *testing.T) {
	type cluster struct {
		uid, saved                      string
		hidden, provisional, urlChanged bool
	}
	const ( // the result, or a part of the error
		verified = "is verified"
		exempt   = "is exempt"
		foreign  = "belongs to another cluster"
		stays    = "has belonged to another cluster"
		waits    = "not used until"
		denied   = "no UID in the response"
		noUID    = "has not returned a cluster UID"
	)
	var (
		prod, hidden, unknown = cluster{uid: "prod"}, cluster{hidden: true}, cluster{}
		prodHidden            = cluster{uid: "prod", hidden: true}

		saysProd, saysOther = response{kind: hasUID, uid: "prod"}, response{kind: hasUID, uid: "other"}
		nothing, page       = response{ready: true}, response{kind: notKubernetes, ready: true}
		forbids, starting   = response{kind: forbidden, ready: true}, response{kind: forbidden}
		hostSaysProd        = response{kind: hasUID, uid: "prod", hostReport: true}
		listedServer        = response{kind: forbidden, ready: true, listedHost: true}

		isPrimary         = Address{Primary: true}
		primary, other    = snapshot{Address: isPrimary}, snapshot{}
		besideVerified    = snapshot{Address: isPrimary, otherVerified: true}
		foreignPrimary    = snapshot{Address: isPrimary, state: Foreign}
		known, fallback   = snapshot{state: Verified}, snapshot{primariesFail: true}
		discoveredInstead = snapshot{Discovered: true, primariesFail: true}
	)
	for _, test := range []struct {
		name     string
		before   cluster
		response response
		address  snapshot
		want     string
		after    cluster
	}{
		{"a primary address defines the UID", unknown, saysProd, primary, verified, prod},
		{"it overrides a saved UID", cluster{saved: "other"}, saysProd, primary, verified, cluster{uid: "prod", saved: "other"}},
		{"it is used before it has responded", unknown, nothing, primary, exempt, unknown},
		{"the others wait for it", unknown, saysOther, other, waits, unknown},
		{"so do hosts", unknown, hostSaysProd, other, waits, unknown},
		{"and addresses that respond with 403", unknown, forbids, other, waits, unknown},
		{"it does not wait for itself", unknown, nothing, besideVerified, denied, unknown},

		{"the same UID verifies", prod, saysProd, other, verified, prod},
		{"another UID is foreign", prod, saysOther, other, foreign, prod},
		{"also at a primary address", prod, saysOther, primary, foreign, prod},
		{"also while the primary addresses fail", prod, saysOther, fallback, foreign, prod},
		{"a sole address may be rebuilt", prod, saysOther, snapshot{Address: isPrimary, sole: true}, verified, cluster{uid: "other"}},

		{"no response verifies nothing", prod, nothing, other, denied, prod},
		{"not even if the UID is hidden", hidden, nothing, other, denied, hidden},
		{"a primary address is exempt", prod, nothing, primary, exempt, prod},
		{"unless another address is verified", prod, nothing, besideVerified, denied, prod},
		{"a sole one is exempt beside its route through a peer", prod, nothing, snapshot{Address: isPrimary, sole: true, otherVerified: true}, exempt, prod},
		{"a foreign one is not exempt", prod, nothing, foreignPrimary, stays, prod},
		{"a 403 does not change that", hidden, forbids, foreignPrimary, stays, hidden},
		{"the cluster's UID does", prod, saysProd, foreignPrimary, verified, prod},
		{"a busy server stays verified", prod, nothing, known, verified, prod},
		{"a host does not, because a reload may change its cluster", prod, response{hostReport: true}, known, denied, prod},

		{"a web page verifies nothing", hidden, page, other, denied, hidden},
		{"not at a listed host either", prod, response{kind: notKubernetes, listedHost: true}, other, denied, prod},
		{"it ends a verification", prod, page, known, denied, prod},
		{"a primary address may hide the UID with one", unknown, page, primary, exempt, hidden},
		{"no other address may", unknown, page, fallback, denied, unknown},

		{"a 403 verifies nothing if the UID can be read", prod, forbids, other, denied, prod},
		{"not at a primary address either", prod, forbids, besideVerified, denied, prod},
		{"a primary address may hide the UID", unknown, forbids, primary, verified, hidden},
		{"unless it is starting", unknown, starting, primary, exempt, unknown},
		{"a 403 verifies if the UID is hidden", hidden, forbids, other, verified, hidden},
		{"a UID then is a difference", hidden, saysOther, other, noUID, hidden},
		{"except at a primary address", hidden, saysProd, primary, verified, prod},
		{"or at a verified one", hidden, saysProd, known, verified, cluster{uid: "prod", hidden: true, provisional: true}},
		{"or at a host, which has its own credential", hidden, hostSaysProd, other, verified, cluster{uid: "prod", hidden: true, provisional: true}},
		{"a later 403 does not erase that UID", cluster{uid: "prod", hidden: true, provisional: true}, forbids, primary, verified, cluster{uid: "prod", hidden: true, provisional: true}},

		{"the credential may lose its permission", prod, forbids, known, verified, prodHidden},
		{"a server that is not ready does not show that", prod, starting, known, verified, prod},
		{"nor does a host's report", prod, response{kind: forbidden, ready: true, hostReport: true}, known, denied, prod},
		{"nor does a listed server without reports", prod, listedServer, known, verified, prod},
		{"a verified server shows that the permission is back", prodHidden, saysProd, known, verified, prod},
		{"so does a primary address", prodHidden, saysProd, primary, verified, prod},
		{"another address does not", prodHidden, saysProd, other, verified, prodHidden},
		{"another cluster does not", prodHidden, saysOther, primary, foreign, prodHidden},

		{"a listed server without reports is verified", prod, listedServer, other, verified, prod},
		{"it waits for a primary address", unknown, listedServer, other, waits, unknown},
		{"unless those fail", cluster{saved: "prod"}, listedServer, fallback, verified, cluster{saved: "prod"}},
		{"a listed host with reports must report the UID", prod, response{kind: forbidden, hostReport: true, listedHost: true}, other, denied, prod},

		{"while the primary addresses fail, the saved UID counts", cluster{saved: "prod"}, saysProd, fallback, verified, cluster{uid: "prod", saved: "prod"}},
		{"it rejects another UID", cluster{saved: "prod"}, saysOther, fallback, foreign, cluster{saved: "prod"}},
		{"and a 403", cluster{saved: "prod"}, forbids, fallback, denied, cluster{saved: "prod"}},
		{"it does not count before they fail", cluster{saved: "prod"}, saysOther, other, waits, cluster{saved: "prod"}},
		{"without a saved UID, the first one is provisional", unknown, saysOther, discoveredInstead, verified, cluster{uid: "other", provisional: true}},
		{"so is the first 403", unknown, forbids, fallback, verified, cluster{hidden: true, provisional: true}},
		{"a primary address overrides a provisional UID", cluster{uid: "other", provisional: true}, saysProd, primary, verified, prod},
		{"addresses that an earlier kubeconfig discovered define nothing", cluster{urlChanged: true}, saysOther, discoveredInstead, noUID, cluster{urlChanged: true}},
		{"but may match the saved UID", cluster{urlChanged: true, saved: "prod"}, saysProd, discoveredInstead, verified, cluster{uid: "prod", urlChanged: true, saved: "prod"}},
		{"configured addresses still do", cluster{urlChanged: true}, saysProd, fallback, verified, cluster{uid: "prod", urlChanged: true, provisional: true}},
	} {
		t.Run(test.name, func(t *testing.T) {
			b := test.before
			c := &Tracker{uid: b.uid, savedUID: b.saved, hidden: b.hidden, provisional: b.provisional, urlChanged: b.urlChanged}
			test.response.err = errors.New(denied)
			got := exempt
			if ok, err := c.evaluate(test.response, test.address); err != nil {
				got = err.Error()
			} else if ok {
				got = verified
			}
			after := cluster{c.uid, c.savedUID, c.hidden, c.provisional, c.urlChanged}
			if !strings.Contains(got, test.want) || after != test.after {
				t.Errorf("got %q and %+v; want %q and %+v", got, after, test.want, test.after)
			}
		})
	}
}
