package localreply

import (
	"testing"
	"uuid"
)

func TestAuditIDsAreRandomUUIDs(t *testing.T) {
	seen := make(map[uuid.UUID]bool)
	for range 1000 {
		id, err := uuid.Parse(NewAuditID())
		version, variant := id[6]>>4, id[8]>>6
		if err != nil || version != 4 || variant != 0b10 || seen[id] {
			t.Fatalf("%s: %v, seen before: %t", id, err, seen[id])
		}
		seen[id] = true
	}
}
