package history

import (
	"bytes"
	"encoding/json"
)

// Question asks a host for its [State]. It takes the place of a bundle, because the command that installs bundles may
// be the only one that a login allows. It contains nothing about the sender, which does not know yet whether the
// host may still have secrets. Hosts of different releases exchange it and the reply, so neither may change.
const Question = "kuberelay: which updates has this host taken?\n"

// replyPrefix begins the line of the reply, which a login may surround with its own output.
const replyPrefix = "kuberelay updates: "

// Reply is the response to [Question].
type Reply struct {
	// Host is the name in the host's host file.
	Host string `json:"host"`
	// HasKey is true if the host has a CA key.
	HasKey bool `json:"hasKey,omitempty"`
	State
}

// Encode returns the reply as one line.
func (r Reply) Encode() []byte {
	text, _ := json.Marshal(r) // each time was parsed
	return append(append([]byte(replyPrefix), text...), '\n')
}

// FindReply returns the first valid reply in a command's output.
func FindReply(output []byte) (_ Reply, found bool) {
	for line := range bytes.Lines(output) {
		var r Reply
		_, text, isReply := bytes.Cut(line, []byte(replyPrefix))
		if isReply && json.Unmarshal(text, &r) == nil && r.History.check() == nil {
			return r, true
		}
	}
	return Reply{}, false
}
