package history

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Question asks a host for its [State]. It takes the place of a bundle, because the command that installs bundles may
// be the only one that a login allows. It contains nothing about the sender, which does not know yet whether the
// host may still have secrets. Hosts of different releases exchange it and the reply, so it may not change, and the
// reply may only gain fields.
const Question = "kuberelay: which updates has this host taken?\n"

// These begin the lines of the responses, which a login may surround with its own output.
const (
	replyPrefix = "kuberelay updates: "
	keptPrefix  = "kuberelay kept: "
)

// Reply is the response to [Question].
type Reply struct {
	// Host is the name in the host's host file.
	Host string `json:"host"`
	// HasKey is true if the host has a CA key.
	HasKey bool `json:"hasKey,omitempty"`
	// Keeps is true if the host keeps what a sender has never had, and what it leaves out. v0.15.0 does not.
	Keeps bool `json:"keeps,omitempty"`
	// Removed are the hosts that the host knows to be removed. It may be one of them.
	Removed []admin.RemovedHost `json:"removed,omitempty"`
	State
}

// Encode returns the reply as one line.
func (r Reply) Encode() []byte { return encodeLine(replyPrefix, r) }

// FindReply returns the first valid reply in a command's output.
func FindReply(output []byte) (_ Reply, found bool) {
	return findLine(output, replyPrefix, func(r Reply) bool { return r.History.check() == nil })
}

// Kept is what a host has kept in place of a bundle's, because the sender has never had it.
type Kept struct {
	// Files are paths on that host.
	Files []string `json:"files,omitempty"`
	// Peers are entries of its list of hosts.
	Peers []config.HostPeer `json:"peers,omitempty"`
	// Clients are in its configuration, and the bundle's lacks them or identifies them in another way.
	Clients []string `json:"clients,omitempty"`
}

// IsEmpty reports whether the host has kept nothing.
func (k Kept) IsEmpty() bool { return len(k.Files)+len(k.Peers) == 0 }

// Encode returns k as one line.
func (k Kept) Encode() []byte { return encodeLine(keptPrefix, k) }

// FindKept returns the first [Kept] in a command's output.
func FindKept(output []byte) (_ Kept, found bool) {
	return findLine(output, keptPrefix, func(k Kept) bool { return !k.IsEmpty() })
}

// Describe lists what a host has kept, in lines that are safe for a terminal.
func (k Kept) Describe(host string) string {
	var lines []string
	for _, path := range k.Files {
		lines = append(lines, "its version of "+path)
	}
	for _, p := range k.Peers {
		lines = append(lines, fmt.Sprintf("the host %s at %s in its list of peers", p.Name, p.Address))
	}
	var b strings.Builder
	for _, line := range lines {
		b.WriteString("  " + message.OneLine(line) + "\n")
	}
	if len(k.Clients) > 0 {
		b.WriteString("Only " + host + " still serves: " + message.OneLine(strings.Join(k.Clients, ", ")) + "\n")
	}
	return b.String()
}

func encodeLine(prefix string, value any) []byte {
	text, _ := json.Marshal(value) // each time was parsed
	return fmt.Appendf(nil, "%s%s\n", prefix, text)
}

func findLine[T any](output []byte, prefix string, valid func(T) bool) (_ T, found bool) {
	for line := range bytes.Lines(output) {
		var value T
		_, text, hasPrefix := bytes.Cut(line, []byte(prefix))
		if hasPrefix && json.Unmarshal(text, &value) == nil && valid(value) {
			return value, true
		}
	}
	var none T
	return none, false
}
