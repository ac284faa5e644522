package enforce_test

import (
	"context"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// A record grows without a new revocation if a peer knows more of the name's credentials.
func TestCredentialsThatAreAddedToARevocationAreRefused(t *testing.T) {
	fakeAccounts(t)
	h := startHost(t, clients(single("ann", byUser("kr-ann")), single("ben", byUser("kr-ben"))))
	ann, ben := h.open("kr-ann"), h.open("kr-ben")
	h.revoke("contractor", time.Time{})
	if !h.serves(process("kr-ann", "")) || ann.Err() != nil {
		t.Fatal("a revocation with an empty record refuses another client")
	}

	longer := revocable.Record("").With(revocable.Entry{Source: revocable.FromUnixUser, Name: "kr-ann"})
	h.o.Store.AddToRecords(map[string]revocable.Record{"contractor": longer})
	h.Exchange()
	if h.serves(process("kr-ann", "")) || !h.serves(process("kr-ben", "")) {
		t.Error("new requests are not refused for the added user alone")
	}
	if !endedByRevocation(ann) || ben.Err() != nil {
		t.Errorf("the added user's request ended with %v, and another with %v", context.Cause(ann), context.Cause(ben))
	}
}
