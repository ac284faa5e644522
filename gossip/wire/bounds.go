package wire

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Bounds on what a message may hold. A packet of memberlist has 1400 bytes, of which memberlist
// uses 34, and the mesh's label 2 more than its length. A message that is longer than the rest
// could never be sent.
const (
	MaxLabel   = 32
	MaxMessage = 1366 - 2 - MaxLabel // bytes of a message that fits into one packet
	MaxState   = 2 << 20             // bytes of a message with all that a node knows
	MaxName    = 128
	MaxReason  = 256
	MaxPerson  = 320 // a client's name, a slash, and a person's
	MaxRequest = 16  // the ID of an access request
	MaxVersion = 64
	MaxHash    = 64
	MaxAddress = 256
	MaxKeys    = 8
	MaxURL     = 384
	// MaxRelayAddress is the room that remains in a body beside the rest of NodeInfo.
	MaxRelayAddress = 128
	// MaxApprovedBy is for the names of five operators.
	MaxApprovedBy = 160
	// MaxAddresses is the room that remains in a body beside the name of a removed node.
	MaxAddresses = 480
	MaxSequence  = 1 << 62 // for epochs, sequences and counters, which never get that high in normal use

	MaxRecords   = 512
	MaxFacts     = 1024 // of one node
	MaxServices  = 128  // of one node
	MaxDecisions = 4096

	// MaxUsages is how many usages fit into one packet, if no count exceeds MaxCount.
	MaxUsages = 48
	MaxCount  = 1<<21 - 1

	// MaxMoves is how many moves fit into one packet, if no attempt exceeds MaxCount.
	MaxMoves = 64
	// MaxSections is the most sections that a configuration may have.
	MaxSections = 32

	maxBody   = 640
	maxKey    = 16          // bytes of a key's ID
	maxCovers = maxBody / 2 // as many as fit into a body, so that no verdict is refused for its record

	// IDBytes is the length of an upstream's or a client's ID.
	IDBytes = 8
)

// maxElements is the maximum length of each repeated field.
var maxElements = map[protoreflect.FullName]int{
	"kuberelay.gossip.Message.records":        MaxRecords,
	"kuberelay.gossip.Message.decisions":      MaxDecisions,
	"kuberelay.gossip.Message.moves":          MaxMoves,
	"kuberelay.gossip.Configuration.sections": MaxSections,
	"kuberelay.gossip.Report.usages":          MaxUsages,
	"kuberelay.gossip.Record.facts":           MaxFacts,
	"kuberelay.gossip.NodeInfo.key_ids":       MaxKeys,
	"kuberelay.gossip.Verdict.covers":         maxCovers,
}

// wireTypes are the wire types of the kinds of field in facts.proto.
var wireTypes = map[protoreflect.Kind]protowire.Type{
	protoreflect.Uint64Kind: protowire.VarintType, protoreflect.EnumKind: protowire.VarintType,
	protoreflect.BoolKind:   protowire.VarintType,
	protoreflect.StringKind: protowire.BytesType, protoreflect.BytesKind: protowire.BytesType,
	protoreflect.MessageKind: protowire.BytesType,
}

// checkFields refuses three things that [proto.Unmarshal] would accept: too many elements in a
// repeated field, which could fill the memory; a field of the wrong wire type, which it would
// ignore; and groups, which no peer sends.
func checkFields(raw []byte, message protoreflect.MessageDescriptor) error {
	var counts map[protowire.Number]int
	for len(raw) > 0 {
		number, kind, n := protowire.ConsumeTag(raw)
		if n < 0 || kind == protowire.StartGroupType {
			return ErrMalformed
		}
		raw = raw[n:]
		size := protowire.ConsumeFieldValue(number, kind, raw)
		if size < 0 {
			return ErrMalformed
		}
		value := raw[:size]
		raw = raw[size:]
		field := message.Fields().ByNumber(number)
		if field == nil {
			continue
		}
		if kind != wireTypes[field.Kind()] {
			return ErrMalformed
		}
		if field.IsList() {
			if counts == nil {
				counts = map[protowire.Number]int{}
			}
			counts[number]++
			if counts[number] > maxElements[field.FullName()] {
				return fmt.Errorf("%w: more than %d %s", ErrOversize, maxElements[field.FullName()], field.Name())
			}
		}
		if field.Message() != nil {
			part, _ := protowire.ConsumeBytes(value)
			if err := checkFields(part, field.Message()); err != nil {
				return err
			}
		}
	}
	return nil
}

// Cut shortens s to limit bytes and makes it valid UTF-8.
func Cut(s string, limit int) string {
	s = strings.ToValidUTF8(s, "?")
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit]
}
