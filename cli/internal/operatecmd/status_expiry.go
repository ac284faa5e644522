package operatecmd

import (
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
)

// certificateRows lists the certificates in use, and marks those that are due for renewal.
func certificateRows(s admin.Status, now time.Time) (rows [][]any) {
	for _, c := range s.Certificates {
		renew := ""
		switch {
		case !now.Before(c.ExpiresAt):
			renew = "NOW"
		case now.After(c.DueAt):
			renew = "SOON"
		}
		rows = append(rows, []any{c.Kind, c.Name, expiresIn(c.ExpiresAt, now), renew})
	}
	return rows
}

// expiringRows lists the clients' credentials that are due for renewal.
func expiringRows(s admin.Status, now time.Time) (rows [][]any) {
	for _, e := range s.Expiring {
		rows = append(rows, []any{e.Client, e.Name, expiresIn(e.ExpiresAt, now)})
	}
	return rows
}

// expiresIn formats an expiry. The zero time is unknown: an opaque token does not say when it expires.
func expiresIn(at, now time.Time) string {
	switch left := at.Sub(now); {
	case at.IsZero():
		return "unknown"
	case left < 0:
		return duration.HumanDuration(-left) + " ago"
	default:
		return "in " + duration.HumanDuration(left)
	}
}
