package proxy

import (
	"encoding/binary"
	"math/rand/v2"
	"net/http"

	"github.com/google/uuid"
)

const auditIDHeader = "Audit-Id"

// auditID is the client's own, or a new one.
func auditID(r *http.Request) string {
	if id := firstValue(r.Header, auditIDHeader); id != "" {
		return id
	}
	return newAuditID()
}

// newAuditID returns a random UUID (RFC 9562, section 5.4), as kube-apiserver does. Its bits
// are from the runtime's ChaCha8, which cannot be predicted and need not ask the system.
func newAuditID() string {
	var id uuid.UUID
	binary.BigEndian.PutUint64(id[:8], rand.Uint64()&^0xf000|0x4000) // version 4
	binary.BigEndian.PutUint64(id[8:], rand.Uint64()>>2|1<<63)       // variant 10
	return id.String()
}
