//go:build slow && !race

package sim

import (
	"slices"
	"time"
)

// hostDamage says whom a broken host cannot serve, and why.
type hostDamage int

const (
	sharedCredentialLost hostDamage = iota // nobody is served
	routeLost                              // nobody is served
	routeRelayed                           // everybody is served, through a peer
	ownCredentialLost                      // only the bystander is served
	userRefused                            // the same, on purpose
	userRevoked                            // the same, and no proxy may go to another host
)

func (d hostDamage) servesUser() bool { return d == routeRelayed }

func (d hostDamage) servesBystander() bool { return d != sharedCredentialLost && d != routeLost }

func (d hostDamage) isDeliberate() bool { return d == userRefused || d == userRevoked }

// hostFault is a way to break the first host.
type hostFault struct {
	name          string
	damage        hostDamage
	begin, repair func(*fleetHost) // begin returns when the fault takes effect
	source        credentialSource
	server        int           // the host that is the server in the proxies' kubeconfig
	unnoticed     time.Duration // for how long the host cannot know of the fault
}

func hostFaults() []hostFault {
	return slices.Concat(
		credentialFaults("shared", sharedCredentialLost),
		credentialFaults("user", ownCredentialLost),
		grantFaults(),
		routeFaults(),
	)
}

func credentialFaults(whose string, damage hostDamage) []hostFault {
	faults := []hostFault{
		{name: "token-missing", begin: func(h *fleetHost) { h.credential.removeFile() }},
		{name: "token-rejected", begin: func(h *fleetHost) { h.credential.reject() }},
		{name: "token-expired", begin: func(h *fleetHost) { h.credential.expire() }},
		{name: "plugin-fails", source: fromPlugin, begin: func(h *fleetHost) { h.credential.failFetches() }},
		{
			name: "fetch-hangs", source: fromTokenRequest, unnoticed: 20 * time.Second,
			begin: func(h *fleetHost) { h.credential.delayFetches(time.Hour) },
		},
	}
	for i := range faults {
		fault := &faults[i]
		fault.name = whose + "-" + fault.name
		fault.damage = damage
		fault.repair = func(h *fleetHost) { h.credential.repair() }
	}
	return faults
}

func grantFaults() []hostFault {
	return []hostFault{
		{name: "lacks-user", damage: userRefused, begin: (*fleetHost).removeUser, repair: (*fleetHost).restoreUser},
		{name: "lacks-grant", damage: userRefused, begin: (*fleetHost).withdrawGrant, repair: (*fleetHost).restoreGrant, server: 1},
		{name: "first-lacks-grant", damage: userRefused, begin: (*fleetHost).withdrawGrant, repair: (*fleetHost).restoreGrant},
		{name: "revoked-here", damage: userRevoked, begin: (*fleetHost).revokeInIsolation, repair: (*fleetHost).unrevoke},
	}
}

func routeFaults() []hostFault {
	servers := []int{6443}
	serversAndRelays := []int{6443, 7947}
	blocked := func(name string, damage hostDamage, rule firewallRule) hostFault {
		return hostFault{
			name: name, damage: damage,
			begin:  func(h *fleetHost) { h.firewall.block(rule) },
			repair: func(h *fleetHost) { h.firewall.unblock() },
		}
	}
	return []hostFault{
		blocked("refused", routeRelayed, firewallRule{ports: servers}),
		blocked("dropped", routeRelayed, firewallRule{ports: servers, drops: true}),
		blocked("refused-no-relay", routeLost, firewallRule{ports: serversAndRelays}),
		blocked("dropped-no-relay", routeLost, firewallRule{ports: serversAndRelays, drops: true}),
	}
}

func (h *fleetHost) removeUser() {
	h.lacksUser.Store(true)
	h.reload()
}

func (h *fleetHost) restoreUser() {
	h.lacksUser.Store(false)
	h.reload()
}

// revokeInIsolation revokes the user while gossip cannot tell the other hosts.
func (h *fleetHost) revokeInIsolation() {
	for _, peer := range h.fleet.hosts {
		if peer != h {
			h.fleet.part(h.name, peer.name)
		}
	}
	_, err := h.relay().running().Revoke(fleetUser, time.Time{}, "stolen")
	h.fleet.must(err)
}

func (h *fleetHost) unrevoke() {
	h.fleet.must(h.relay().running().Unrevoke(fleetUser))
	h.fleet.net.calm()
}
