package answer

import (
	"testing"

	"github.com/google/uuid"
)

func TestAuditIDsAreRandomUUIDs(t *testing.T) {
	seen := make(map[uuid.UUID]bool)
	for range 1000 {
		id, err := uuid.Parse(NewAuditID())
		if err != nil || id.Version() != 4 || id.Variant() != uuid.RFC4122 || seen[id] {
			t.Fatalf("%s: %v, seen before: %t", id, err, seen[id])
		}
		seen[id] = true
	}
}
