package operatecmd

import (
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
)

// issuerRows lists the OpenID Connect issuers, and what their state means for tokens.
func issuerRows(s admin.Status, now time.Time) (rows [][]any) {
	for _, i := range s.Issuers {
		tokens := "accepted"
		fetched := "never"
		switch {
		case i.Keys == 0 && i.Error == "":
			tokens = "waiting for keys"
		case i.Keys == 0:
			tokens = "REFUSED"
		case i.Error != "":
			tokens = "accepted for " + duration.HumanDuration(i.ExpiresAt.Sub(now)) + " more"
		}
		if !i.FetchedAt.IsZero() {
			fetched = command.Age(i.FetchedAt, now) + " ago"
		}
		rows = append(rows, []any{i.URL, tokens, i.Keys, fetched, i.Error})
	}
	return rows
}
