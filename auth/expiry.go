package auth

import "time"

// Expiry returns when the current credential expires; the zero time if it does not, or if that
// is unknown. fromFile is false if kuberelay fetches the credential, and so renews it.
func (c *Credential) Expiry() (at time.Time, fromFile bool) { return c.keeper.currentExpiry() }

// Expiry is [Credential.Expiry] for the kubeconfig's user.
func (k *Kubeconfig) Expiry() (at time.Time, fromFile bool) { return k.currentExpiry() }

func (k *keeper) currentExpiry() (at time.Time, fromFile bool) {
	s := k.snapshot.Load()
	return s.expiry, s.fromFile
}
