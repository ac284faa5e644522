package daemon

import "time"

// Mint makes a token as kuberelay credential gets it, for another time.
func (d *Daemon) Mint(client string, uid uint32, ttl time.Duration) (token string, expires time.Time) {
	return d.clients.minter.Mint(client, uid, ttl)
}

// SetClock sets the time at which the evidence of new requests must be valid, from
// the next reload on.
func (d *Daemon) SetClock(now func() time.Time) { d.clients.now = now }
