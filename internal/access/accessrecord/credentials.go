package accessrecord

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/status/observe"
)

// The annotations that only events with the verb issue have.
const (
	annotationCommonName = "kuberelay/common-name" // the common name of an issued certificate
	annotationExpires    = "kuberelay/expires"     // when an issued certificate or token expires
)

// credentials tracks which certificates and tokens have an event. Commands do not report them, so issuing needs no
// running daemon: a certificate is found in the record of package issued, and a token in the configuration.
type credentials struct {
	// known has the names of the credentials that have an event, or wait for one. It is nil before the first record.
	known   map[string]bool
	pending []credential
	hash    string           // of the configuration file whose tokens are known
	unsaved bool             // known or hash differs from [Options.AuditedFile]
	seen    *filestate.State // the directory of certificates when it was last read
}

// audited is the content of [Options.AuditedFile].
type audited struct {
	Configuration string   `json:"configuration"` // the hash of the file
	Credentials   []string `json:"credentials"`
}

func readAudited(path string) (a audited, found bool) {
	text, err := bounded.ReadFile(path)
	if err != nil || json.Unmarshal(text, &a) != nil {
		return audited{}, false
	}
	return a, true
}

// AuditedHash returns the hash of the last configuration file that an earlier process has recorded, or "".
func (r *Recorder) AuditedHash() string {
	a, _ := readAudited(r.writer.AuditedFile)
	return a.Configuration
}

type credential struct {
	name, client, commonName string
	at, expires              time.Time
	by                       operator.Identity
}

func (c *credentials) add(next credential) {
	if !c.known[next.name] {
		c.known[next.name] = true
		c.pending = append(c.pending, next)
		c.unsaved = true
	}
}

// auditTokens queues an event for each new token of a configuration.
func (w *writer) auditTokens(s state) {
	c := &w.credentials
	first := false
	if c.known == nil {
		first = !w.loadAudited()
	}
	if hash := s.configuration.Config.FileHash; hash != c.hash {
		c.hash = hash
		c.unsaved = true
	}
	clients := s.configuration.Config.Clients
	for i := range clients {
		for _, m := range clients[i].Match {
			if m.TokenSHA256 != "" {
				c.add(credential{name: idOf(&m), client: clients[i].Name, at: s.at, expires: m.Expires, by: s.by})
			}
		}
	}
	if first { // nothing says when these tokens were issued, or by whom; the record of access lists them
		c.pending = nil
		c.unsaved = true
	}
}

// findCertificates queues an event for each new certificate on record.
func (w *writer) findCertificates() {
	c := &w.credentials
	look := filestate.Look([]string{filepath.Join(w.Directory, issued.Directory)})
	if c.seen != nil && c.seen.Unchanged(&look) {
		return
	}
	c.seen = &look
	all, _ := issued.Read(w.Directory) // kuberelay doctor reports a record that cannot be read
	for _, x := range all {
		c.add(credential{x.Name, x.Client, x.CommonName, x.IssuedAt, x.ExpiresAt, x.IssuedBy()})
	}
}

// auditCredentials writes the events of new credentials. After an error, the rest stays pending.
func (w *writer) auditCredentials(log *audit.Log) {
	c := &w.credentials
	if log == nil || c.known == nil {
		return
	}
	w.findCertificates()
	for len(c.pending) > 0 {
		if log.Write(c.pending[0].event()) != nil { // Write counts and logs its own error
			return
		}
		c.pending = c.pending[1:]
	}
	if c.unsaved && w.AuditedFile != "" {
		text, _ := json.Marshal(audited{c.hash, slices.Sorted(maps.Keys(c.known))}) // strings always encode
		_ = fileperm.Write(w.AuditedFile, append(text, '\n'), 0o600)                // at worst, the next start repeats events
	}
	c.unsaved = false
}

// loadAudited reads the names that earlier processes have audited, and reports whether there is such a list.
func (w *writer) loadAudited() (found bool) {
	w.credentials.known = make(map[string]bool)
	a, found := readAudited(w.AuditedFile)
	w.credentials.hash = a.Configuration
	for _, name := range a.Credentials {
		w.credentials.known[name] = true
	}
	return found
}

func (c credential) event() *audit.Event {
	e := observe.EventBy(c.by, "issue", c.at)
	e.Annotations = append(e.Annotations,
		audit.Annotation{Key: "kuberelay/client", Value: c.client},
		audit.Annotation{Key: "kuberelay/auth-id", Value: c.name},
		audit.Annotation{Key: annotationCommonName, Value: c.commonName})
	if !c.expires.IsZero() {
		e.Annotations = append(e.Annotations, audit.Annotation{Key: annotationExpires, Value: c.expires.UTC().Format(time.RFC3339)})
	}
	return e
}
