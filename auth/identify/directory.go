package identify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/os/accounts"
)

// Directory maps credentials to the clients of one configuration. It is immutable, and safe for
// concurrent use; no request scans the clients.
type Directory struct {
	names         map[string]int               // each client's index in the configuration
	people        map[string]*People           // by client, for clients with many people
	namings       map[string][]naming          // by client, for clients with many people
	allNamings    []naming                     // see [Directory.distinctNamings]
	entries       map[string][]revocable.Entry // by client, for the others: see [Directory.entriesOf]
	purposes      map[string][]string          // by client, for clients that fall through
	uids          map[uint32]*uidEntry
	numbers       map[uint32]string // the client's name for each uid that is configured by number
	disputed      map[uint32]bool   // uids that match two clients because a user's uid has changed
	users         []userMatch
	userNames     map[string]bool      // the names in users
	uidsAsNames   map[uint32]userMatch // see [Directory.findUIDsAsNames]
	localGroups   []string             // the keys of unixGroups that are in [groupFile]
	unixGroups    map[string]string    // the client's name by group, as the configuration spells it
	unresolved    unixNames            // the names that had no ID when this directory was made
	passesGroups  map[string]bool      // by the client's name, if [Client.PassesGroups] is set
	tokens        map[digest]*tokenEntry
	commonNames   map[string]string
	organizations map[string]string
	issuers       map[string]*rules // by the issuer's URL

	system  *Users
	version uint64 // the version of system when this directory was made
	minter  *Minter
	oidc    *Issuers
	now     func() time.Time
}

// Options are what a Directory needs besides the clients. With the zero value it accepts
// no minted tokens, and fetches issuers' keys only for itself.
type Options struct {
	// Minter verifies the tokens that this process has minted. It outlives the
	// Directory. Nil: no minted token is valid.
	Minter *Minter

	// Issuers are the issuers that matches can refer to by name.
	Issuers []IssuerConfig

	// AwaitCAFiles accepts an issuer whose CA file cannot be used now. Each fetch of its JWKS fails until the
	// file is usable.
	AwaitCAFiles bool

	// OIDC holds the issuers' keys. It outlives the Directory, so that they are not
	// fetched again after a reload. Nil: the Directory has its own.
	OIDC *Issuers

	// Users has the IDs of system users. It outlives the Directory, so that nobody loses access if
	// a reload happens while a directory service is down. If it is nil, users are looked up for
	// this Directory alone, and a directory service's namesakes of local accounts only when a caller needs them.
	Users *Users

	// LookupUser returns the user ID of a system user, in place of Users. Groups are then not
	// looked up before the first request. May be nil.
	LookupUser func(name string) (uid uint32, err error)

	// Now is the clock. Nil: time.Now.
	Now func() time.Time
}

// MatchError is a problem with a field of a client.
type MatchError struct {
	// Client is the client's index among the clients.
	Client int

	// Match is the index in the client's Match, -1 if it is the client itself.
	Match int

	// Field is the field within the match ("tokenSHA256", "oidc.issuer"), or
	// within the client ("name"); empty for the match as a whole.
	Field string

	// Err says what is wrong and what to do.
	Err error
}

// Error returns the field's path and what is wrong with it.
func (e *MatchError) Error() string { return e.Path() + ": " + e.Err.Error() }

// Unwrap returns what is wrong.
func (e *MatchError) Unwrap() error { return e.Err }

// Path returns the field's path in the configuration, such as
// "clients[3].match[0].oidc.issuer".
func (e *MatchError) Path() string {
	path := "clients[" + strconv.Itoa(e.Client) + "]"
	if e.Match >= 0 {
		path += ".match[" + strconv.Itoa(e.Match) + "]"
	}
	if e.Field != "" {
		path += "." + e.Field
	}
	return path
}

// NewDirectory returns the Directory of the clients. Its error joins a [*MatchError] for each problem:
// a missing or duplicate client name, a match that is malformed or does not have exactly one kind of
// credential, a CA file that cannot be read, and a credential that two clients share. An error about
// [Options.Issuers] begins with the field, as in "issuers[0].url: ". No issuer is contacted yet. A user
// that the system does not know is not an error: see [Directory.Absent].
func NewDirectory(clients []Client, o Options) (*Directory, error) {
	names := unixNamesOf(clients)
	ofNamesakes := names
	if o.Users == nil {
		o.Users = NewUsers()
		ofNamesakes = unixNames{} // they make no configuration invalid, so validating one need not wait for them
	}
	asksSystem := o.LookupUser == nil
	if asksSystem {
		o.Users.refresh(context.Background(), names, ofNamesakes, accounts.Wait)
		o.LookupUser = o.Users.Lookup
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.OIDC == nil {
		o.OIDC = NewIssuers(o.Now)
	}
	b := builder{
		clients: clients, issuers: o.Issuers, unusable: make(map[string]bool), lookupUser: o.LookupUser,
		owners: make(map[key]owner, len(clients)), peopleIssuers: make(map[string]string), awaitCAFiles: o.AwaitCAFiles,
		d: &Directory{
			names:         make(map[string]int, len(clients)),
			people:        make(map[string]*People),
			namings:       make(map[string][]naming),
			entries:       make(map[string][]revocable.Entry),
			purposes:      make(map[string][]string),
			uids:          make(map[uint32]*uidEntry, len(clients)),
			numbers:       make(map[uint32]string),
			disputed:      make(map[uint32]bool),
			userNames:     make(map[string]bool, len(names.users)),
			unixGroups:    make(map[string]string),
			tokens:        make(map[digest]*tokenEntry, len(clients)),
			commonNames:   make(map[string]string),
			organizations: make(map[string]string),
			issuers:       make(map[string]*rules),
			passesGroups:  make(map[string]bool),
			system:        o.Users, version: o.Users.version(),
			minter: o.Minter, oidc: o.OIDC, now: o.Now,
		},
	}
	for n := range o.Issuers {
		b.issuer(n)
	}
	for n := range clients {
		b.add(n)
	}
	if len(b.problems) > 0 {
		return nil, errors.Join(b.problems...)
	}
	b.d.allNamings = b.d.distinctNamings()
	b.d.indexUnixNames()
	if !asksSystem {
		b.d.unresolved.users = nil
	}
	return b.d, nil
}

// Issuers returns the issuers that matches refer to, in the order of their URLs.
func (d *Directory) Issuers() (all []*Issuer) {
	for _, url := range slices.Sorted(maps.Keys(d.issuers)) {
		all = append(all, d.issuers[url].issuer)
	}
	return all
}

// String says how many clients there are.
func (d *Directory) String() string { return fmt.Sprintf("directory of %d clients", len(d.names)) }

// Format writes what String returns, for every verb.
func (d *Directory) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, d.String()) }
