// Package operator says which administrator has run a command, for the audit log.
package operator

import (
	"context"
	"math"
	"os"
	"strconv"
	"strings"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// Identity is the administrator behind a command. Each field is zero if it is not known.
type Identity struct {
	// UID is that of the command's process.
	UID *uint32 `json:"uid,omitempty"`
	// LoginUID is that of the user who logged in, which sudo does not change.
	LoginUID *uint32 `json:"loginUID,omitempty"`
	// Host is where the command ran. It may be empty for this host.
	Host string `json:"host,omitempty"`
}

// Current returns the administrator behind this process.
func Current() Identity {
	who := Identity{LoginUID: LoginUID()}
	if uid := os.Geteuid(); uid >= 0 { // Windows has none
		who.UID = new(uint32(uid))
	}
	return who
}

// At returns the identity with the name of its host.
func (i Identity) At(host string) Identity {
	i.Host = host
	return i
}

// LoginUID returns this process's login UID, or nil if it has none.
func LoginUID() *uint32 { return readLoginUID("/proc/self/loginuid") }

func readLoginUID(path string) *uint32 {
	text, err := bounded.ReadFile(path)
	if err != nil {
		return nil
	}
	uid, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
	if err != nil || uid == math.MaxUint32 {
		return nil
	}
	return new(uint32(uid))
}

type contextKey struct{}

// NewContext returns the context of an operation that an administrator has asked for.
func NewContext(ctx context.Context, who Identity) context.Context {
	return context.WithValue(ctx, contextKey{}, who)
}

// FromContext returns the identity that was passed to [NewContext], or the zero value.
func FromContext(ctx context.Context) Identity {
	who, _ := ctx.Value(contextKey{}).(Identity)
	return who
}
