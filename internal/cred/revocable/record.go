package revocable

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Record lists the credentials that a revocation covers, whichever client they belong to later. It has no
// secret. State files and gossip hold this text, which consists of words:
//
//	token:FINGERPRINT
//	commonName:NAME
//	unixUser:NAME
//	idToken:ISSUER#CLAIM=VALUE
//	idToken:ISSUER#CLAIM=VALUE#AUDIENCE
//	subject:HASH
//	uid:NUMBER
//	uid:NUMBER#CLIENT
//	client:NAME
//	owner:NAME
//	match:HASH
//	configured
//	settled
//	complete
//
// The parts in capitals are percent-encoded where necessary. Any other word is kept and has no effect, because a
// later release may have written it.
type Record string

// complete follows the entries from the configuration. A record that is too long for gossip loses it before those.
const complete = "complete"

// Source is the kind of credential that an [Entry] describes.
type Source string

// The sources.
const (
	FromToken       Source = "token"
	FromCertificate Source = "commonName"
	FromUnixUser    Source = "unixUser"
	FromIDToken     Source = "idToken"
)

// The sources of the entries that a host learns by itself, and not from the configuration.
const (
	// FromSubject is the subject of the ID tokens that had a recorded address: see [SubjectEntry].
	FromSubject Source = "subject"
	// FromUID is the uid that a recorded Unix user had.
	FromUID Source = "uid"
)

// IsLearned reports whether an entry has the source [FromSubject] or [FromUID].
func IsLearned(e Entry) bool { return e.Source == FromSubject || e.Source == FromUID }

// Entry is one individual's credential in a [Record].
type Entry struct {
	Source Source
	// Name is a token's fingerprint, a common name, a Unix user's name or uid, a subject's hash, or the value of Claim.
	Name string
	// These are only for ID tokens. An empty Audience stands for all.
	Issuer, Claim, Audience string
	// Client limits a uid to the client that matches it by number. Empty stands for all clients.
	Client string
}

// UIDEntry returns the entry of a uid. client may be empty.
func UIDEntry(uid uint32, client string) Entry {
	return Entry{Source: FromUID, Name: strconv.FormatUint(uint64(uid), 10), Client: client}
}

// SubjectEntry returns the entry of an issuer's subject. An empty audience stands for all. The entry has only a hash,
// so that it fits into a gossip message beside the others.
func SubjectEntry(issuer, subject, audience string) Entry {
	sum := sha256.Sum256([]byte(escape(issuer) + "#" + escape(subject) + "#" + escape(audience)))
	return Entry{Source: FromSubject, Name: hex.EncodeToString(sum[:8])}
}

// Accounts returns the names of a record's Unix users.
func Accounts(r Record) (names []string) {
	for _, e := range r.Entries() {
		if e.Source == FromUnixUser {
			names = append(names, e.Name)
		}
	}
	return names
}

// String returns the entry's word.
func (e Entry) String() string {
	word := string(e.Source) + ":"
	if e.Source == FromIDToken {
		word += escape(e.Issuer) + "#" + escape(e.Claim) + "="
	}
	word += escape(e.Name)
	if scope := cmp.Or(e.Audience, e.Client); scope != "" {
		word += "#" + escape(scope)
	}
	return word
}

// escape percent-encodes the separators, and whatever a terminal might not show as text.
func escape(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		c, size := utf8.DecodeRuneInString(text)
		if unicode.IsPrint(c) && c != utf8.RuneError && !strings.ContainsRune(" %#=", c) {
			b.WriteRune(c)
		} else {
			for _, octet := range []byte(text[:size]) {
				fmt.Fprintf(&b, "%%%02X", octet)
			}
		}
		text = text[size:]
	}
	return b.String()
}

func parseEntry(word string) (e Entry, ok bool) {
	source, rest, _ := strings.Cut(word, ":")
	e = Entry{Source: Source(source), Name: rest}
	switch e.Source {
	case FromToken, FromCertificate, FromUnixUser, FromSubject:
	case FromIDToken:
		e.Issuer, rest, _ = strings.Cut(rest, "#")
		rest, e.Audience, _ = strings.Cut(rest, "#")
		e.Claim, e.Name, _ = strings.Cut(rest, "=")
	case FromUID:
		e.Name, e.Client, _ = strings.Cut(rest, "#")
	default:
		return Entry{}, false
	}
	for _, part := range []*string{&e.Name, &e.Issuer, &e.Claim, &e.Audience, &e.Client} {
		var err error
		if *part, err = url.PathUnescape(*part); err != nil {
			return Entry{}, false
		}
	}
	return e, e.Name != ""
}

// RecordOf returns the record that consists of the given words.
func RecordOf(words ...string) Record { return Record(strings.Join(words, " ")) }

// Words returns all words, also those that are not entries.
func (r Record) Words() []string { return strings.Fields(string(r)) }

// Entries returns the entries that this release understands, in the order in which they were added.
func (r Record) Entries() (entries []Entry) {
	for _, word := range r.Words() {
		if e, ok := parseEntry(word); ok {
			entries = append(entries, e)
		}
	}
	return entries
}

// Text returns the entries for display, separated by spaces.
func (r Record) Text() string { return string(Record("").With(r.Entries()...)) }

// Merge appends the words of other that r lacks. It never reorders, so the result begins with r.
func (r Record) Merge(other Record) Record {
	if other == "" || other == r {
		return r
	}
	words := r.Words()
	have := make(map[string]bool, len(words))
	for _, word := range words {
		have[word] = true
	}
	for _, word := range other.Words() {
		if !have[word] {
			have[word] = true
			words = append(words, word)
		}
	}
	return RecordOf(words...)
}

// With appends the entries that r lacks.
func (r Record) With(entries ...Entry) Record {
	words := make([]string, len(entries))
	for i, e := range entries {
		words[i] = e.String()
	}
	return r.Merge(RecordOf(words...))
}

// clientWord begins a word with a later name of a revoked client, or of a revoked person's client.
const clientWord = "client:"

// WithClient records that a revoked client, or the client of a revoked person, has been renamed.
func (r Record) WithClient(name string) Record { return r.Merge(Record(clientWord + escape(name))) }

// Clients returns the names that a revoked person's client has in a configuration: those that were passed to
// [Record.WithClient], or else the original one. After a rename, the original name may be another client's.
func (r Record) Clients(original string, configured func(client string) bool) (names []string) {
	for _, word := range r.Words() {
		escaped, is := strings.CutPrefix(word, clientWord)
		if name, err := url.PathUnescape(escaped); is && err == nil && configured(name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 && configured(original) {
		return []string{original}
	}
	return names
}

// ownerWord begins the word that says whose a revoked certificate or token was. It is only for display.
const ownerWord = "owner:"

// WithOwner records the client of a revoked credential, unless that is empty or the record has one. Like
// [Owner], it is no method, because the methods of Record are part of the public API.
func WithOwner(r Record, client string) Record {
	if client == "" || Owner(r) != "" {
		return r
	}
	return r.Merge(Record(ownerWord + escape(client)))
}

// Owner returns the name that was passed to [WithOwner], with unprintable characters encoded.
func Owner(r Record) string {
	for _, word := range r.Words() {
		if name, is := strings.CutPrefix(word, ownerWord); is {
			return name
		}
	}
	return ""
}

// IsComplete reports whether a host has recorded all credentials of the revoked name, even if there were none.
func (r Record) IsComplete() bool { return slices.Contains(r.Words(), complete) }

// Completed returns r, marked as complete.
func (r Record) Completed() Record { return r.Merge(complete) }

// Reopened returns r without that mark, so that a repeated revocation can add entries before it.
func (r Record) Reopened() Record {
	return RecordOf(slices.DeleteFunc(r.Words(), func(word string) bool { return word == complete })...)
}

// UnmarshalJSON reads any value but a string as an empty record, so that a damaged record does not make its
// revocation unreadable.
func (r *Record) UnmarshalJSON(raw []byte) error {
	var text string
	_ = json.Unmarshal(raw, &text)
	*r = Record(text)
	return nil
}
