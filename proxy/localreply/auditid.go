package localreply

import (
	"encoding/binary"
	"math/rand/v2"
	"net/http"
	"uuid"
)

// AuditIDHeader is the header field that identifies a request, in canonical form.
const AuditIDHeader = "Audit-Id"

// AuditID returns the client's own Audit-ID, or a new one.
func AuditID(r *http.Request) string {
	if ids := r.Header[AuditIDHeader]; len(ids) > 0 && ids[0] != "" {
		return ids[0]
	}
	return NewAuditID()
}

// NewAuditID returns a random UUID (RFC 9562, section 5.4), as kube-apiserver does. The random bits
// come from the runtime's ChaCha8 generator, which is unpredictable and, unlike [uuid.New], needs no system call.
func NewAuditID() string {
	var id uuid.UUID
	binary.BigEndian.PutUint64(id[:8], rand.Uint64()&^0xf000|0x4000) // version 4
	binary.BigEndian.PutUint64(id[8:], rand.Uint64()>>2|1<<63)       // variant 10
	return id.String()
}

// LookUp returns a suffix for a message, which tells an operator how to find the request. auditID is empty if
// there is no audit log, and so is the suffix.
func LookUp(auditID string) string {
	if auditID == "" {
		return ""
	}
	return " (look up Audit-Id " + auditID + " in kuberelay's audit log)"
}

// AskOperator is [LookUp] for a failure that only an operator can fix.
func AskOperator(auditID string) string { return "; ask kuberelay's operator" + LookUp(auditID) }
