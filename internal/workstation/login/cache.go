package login

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/filelock"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// ErrUnusable means that the file of a login cannot be read. [Login.New] replaces it.
var ErrUnusable = errors.New("the saved login cannot be used")

// entry is the content of a login's file. It holds tokens in plain text, and must never be printed or logged.
type entry struct {
	Issuer       string    `json:"issuer"`
	Person       string    `json:"person"`
	Subject      string    `json:"subject"`
	IDToken      string    `json:"idToken"`
	Expires      time.Time `json:"expires"`
	RenewAfter   time.Time `json:"renewAfter"`
	RefreshToken string    `json:"refreshToken,omitempty"`
	// Method is the client authentication method that the issuer accepted, if the client has a secret.
	Method string `json:"method,omitempty"`
	// Since is when the person logged in, or repeated the command. By it, a running proxy tells a new login from a refresh.
	Since time.Time `json:"since,omitzero"`
}

// usable reports whether the ID token is valid for longer than leeway.
func (e *entry) usable(now time.Time) bool {
	return e.IDToken != "" && now.Add(leeway).Before(e.Expires)
}

// fresh reports whether the ID token need not be renewed yet.
func (e *entry) fresh(now time.Time) bool {
	return e.usable(now) && (e.RefreshToken == "" || now.Before(e.RenewAfter))
}

func (e *entry) token() Token {
	return Token{Value: secret.New(e.IDToken), Expires: e.Expires, Person: e.Person}
}

// file is where one login is kept.
type file struct {
	path string
	save func(path string, content []byte) error
}

// Path returns the file in which the login is saved.
func (l *Login) Path() string {
	parts := []any{l.Issuer, l.ClientID, l.Scopes}
	if len(l.Parameters) > 0 { // they may select another account
		parts = append(parts, l.Parameters)
	}
	key, _ := json.Marshal(parts) // strings always marshal
	sum := sha256.Sum256(key)
	return filepath.Join(l.Directory, hex.EncodeToString(sum[:16])+".json")
}

// open returns the login's file, which need not exist. It creates the directory, accessible only to this user.
func (l *Login) open() (*file, error) {
	if err := os.MkdirAll(l.Directory, 0o700); err != nil {
		return nil, fmt.Errorf("the directory for logins: %w", err)
	}
	if err := os.Chmod(l.Directory, 0o700); err != nil { // fails if it is another user's
		return nil, fmt.Errorf("the directory for logins: %w", err)
	}
	f := &file{l.Path(), fileperm.WriteSecret}
	if l.save != nil {
		f.save = l.save
	}
	return f, nil
}

// read returns the login, or an empty one if there is none. It refuses a file
// that others can read or own.
func (f *file) read() (entry, error) {
	raw, err := fileperm.ReadSecret(f.path, bounded.File)
	if errors.Is(err, fs.ErrNotExist) {
		return entry{}, nil
	}
	var e entry
	if err == nil && (json.Unmarshal(raw, &e) != nil || e.Issuer == "") { // the JSON error may quote a token
		err = errors.New(f.path + " is damaged")
	}
	if err != nil {
		return entry{}, fmt.Errorf("%w; log in again with kuberelay login: %w", ErrUnusable, err)
	}
	return e, nil
}

func (f *file) write(e entry) error {
	raw, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return f.save(f.path, raw)
}

func (f *file) remove() (existed bool, err error) {
	err = os.Remove(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

const (
	retryLock = 50 * time.Millisecond
	// attemptsBeforeNotice is how many times the lock is tried before the person is told about the wait.
	attemptsBeforeNotice = 20
)

// lock takes the lock that serializes logins and refreshes, because many issuers accept a refresh token
// only once. It calls waiting, once, if that takes more than a moment. The lock is released when the
// process exits. The lock file is never deleted, so that all processes lock the same file.
func (f *file) lock(ctx context.Context, waiting func()) (unlock func(), err error) {
	attempts := 0
	lock, err := filelock.Wait(ctx, retryLock, func() (*os.File, error) {
		attempts++
		if attempts == attemptsBeforeNotice {
			waiting()
		}
		return os.OpenFile(f.path+".lock", os.O_RDWR|os.O_CREATE, 0o600)
	})
	switch {
	case errors.Is(err, filelock.ErrLocked):
		return nil, context.Cause(ctx)
	case err != nil:
		return nil, fmt.Errorf("the lock of logins: %w", err)
	}
	return func() { lock.Close() }, nil
}

// tryLock is like lock, but returns [filelock.ErrLocked] instead of waiting.
func (f *file) tryLock() (unlock func(), err error) {
	ended, cancel := context.WithCancelCause(context.Background())
	cancel(filelock.ErrLocked)
	return f.lock(ended, func() {})
}
