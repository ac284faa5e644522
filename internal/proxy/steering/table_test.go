package steering

import (
	"strconv"
	"testing"
	"time"
)

func TestTheNumberOfComparedClientsIsBounded(t *testing.T) {
	var table Table
	now := time.Now()
	compared := func(client int) bool {
		do := table.Apply(strconv.Itoa(client), Kind{}, Input{Upstream: "a", Now: now, Resendable: true})
		return do.Resend
	}
	for client := range maxComparedClients + 1 {
		if got := compared(client); got != (client < maxComparedClients) {
			t.Fatalf("client %d is compared: %t", client, got)
		}
	}
	if now = now.Add(errorMemory); !compared(-1) || table.size != 1 {
		t.Errorf("%d clients are left after their errors have expired, want only the new one", table.size)
	}
}

func TestALookupTakesNoLock(t *testing.T) {
	var table Table
	table.Apply("ann", Kind{}, Input{Upstream: "a", Now: time.Now()})
	table.mu.Lock()
	defer table.mu.Unlock()
	if got := table.Lookup("ann", Kind{}); len(got.Failed) != 1 {
		t.Errorf("got %+v", got)
	}
}
