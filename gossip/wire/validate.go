package wire

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
)

// CheckName returns an error unless name is a valid node name.
func CheckName(name string) error {
	if len(name) == 0 || len(name) > MaxName {
		return fmt.Errorf("%q: want 1 to %d characters", name, MaxName)
	}
	if strings.ContainsFunc(name, func(c rune) bool { return !NameCharacter(c) }) {
		return fmt.Errorf("%q: want letters, digits, dots, dashes and underscores", name)
	}
	return nil
}

// CheckService returns an error unless a listener can be advertised with that URL.
func CheckService(listener, address string) error {
	if err := CheckName(listener); err != nil {
		return err
	}
	u, err := url.Parse(address)
	if err != nil || len(address) > MaxURL || u.Scheme != "https" || u.Hostname() == "" || u.User != nil ||
		strings.ContainsFunc(address, func(c rune) bool { return !NameCharacter(c) && !strings.ContainsRune(":/[]", c) }) {
		return fmt.Errorf("want https://HOST[:PORT] of at most %d ASCII characters, without user or query", MaxURL)
	}
	return nil
}

// ValidRelayAddress reports whether address is a host and a port that can be sent.
func ValidRelayAddress(address string) bool {
	host, port, err := net.SplitHostPort(address)
	number, portErr := strconv.ParseUint(port, 10, 16)
	return err == nil && portErr == nil && number > 0 && host != "" && len(address) <= MaxRelayAddress &&
		!strings.ContainsFunc(host, func(c rune) bool { return !NameCharacter(c) && c != ':' })
}

// NameCharacter reports whether c may be in the name of a node or a host.
func NameCharacter(c rune) bool {
	letter := (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')
	digit := c >= '0' && c <= '9'
	return letter || digit || c == '.' || c == '-' || c == '_'
}

// ValidSequence reports whether n can be an epoch, a sequence or a counter.
func ValidSequence(n uint64) bool { return n > 0 && n < MaxSequence }

func (x *Record) valid() bool {
	return CheckName(x.GetNode()) == nil && ValidSequence(x.GetEpoch()) && len(x.GetFacts()) > 0 &&
		!slices.ContainsFunc(x.GetFacts(), func(f *Fact) bool { return !f.valid() })
}

// valid accepts kinds that only newer nodes know.
func (x *Fact) valid() bool {
	if !ValidSequence(x.GetSeq()) || len(x.GetBody()) > maxBody || len(x.GetUpstream()) > IDBytes {
		return false
	}
	switch x.GetKind() {
	case Fact_OBSERVATION:
		_, err := x.Observation()
		return err == nil && len(x.GetUpstream()) == IDBytes
	case Fact_NODE_INFO:
		_, err := x.NodeInfo()
		return err == nil && len(x.GetUpstream()) == 0
	case Fact_BEACON:
		return len(x.GetUpstream()) == 0
	default:
		return x.GetKind() > 0
	}
}

func (x *Decision) valid() bool {
	_, err := x.Verdict()
	return err == nil && x.GetKind() > 0 && len(x.GetTarget()) == IDBytes && ValidSequence(x.GetCounter()) &&
		CheckName(x.GetBy()) == nil && len(x.GetBody()) <= maxBody
}

// Observation returns the body of an observation.
func (x *Fact) Observation() (*Observation, error) {
	return body(x.GetBody(), &Observation{}, func(o *Observation) bool { return len(o.GetReason()) <= MaxReason })
}

// NodeInfo returns the body of a fact of kind NODE_INFO.
func (x *Fact) NodeInfo() (*NodeInfo, error) {
	return body(x.GetBody(), &NodeInfo{}, func(p *NodeInfo) bool {
		return len(p.GetVersion()) <= MaxVersion && len(p.GetConfigHash()) <= MaxHash &&
			len(p.GetAdminAddress()) <= MaxAddress &&
			!slices.ContainsFunc(p.GetKeyIds(), func(id string) bool { return len(id) > maxKey })
	})
}

// Service decodes the body of a service fact. [Decode] accepts invalid service facts, because older nodes
// forward them unread, and rejecting the message would lose its other facts.
func (x *Fact) Service() (*Service, error) {
	return body(x.GetBody(), &Service{}, func(s *Service) bool { return CheckService(s.GetListener(), s.GetUrl()) == nil })
}

// Configuration returns the body of a configuration's hashes. As with a service, [Decode]
// accepts an invalid one.
func (x *Fact) Configuration() (*Configuration, error) {
	return body(x.GetBody(), &Configuration{}, func(*Configuration) bool { return true })
}

// Verdict returns the body of the decision.
func (x *Decision) Verdict() (*Verdict, error) {
	return body(x.GetBody(), &Verdict{}, func(v *Verdict) bool {
		return len(v.GetReason()) <= MaxReason && len(v.GetName()) <= MaxPerson && len(v.GetAddresses()) <= MaxAddresses &&
			len(v.GetRequest()) <= MaxRequest && len(v.GetApprovedBy()) <= MaxApprovedBy && v.GetWantedMs() <= maxWantedMs
	})
}

// maxWantedMs is a year. A longer grant is hardly temporary, and a much longer one would overflow a
// [time.Duration].
const maxWantedMs = 365 * 24 * 60 * 60 * 1000

// Fit drops the last words of the record, and then shortens the reason, until the verdict fits into a
// decision. It returns the verdict. The other fields always fit.
func (x *Verdict) Fit() *Verdict {
	x.Covers = x.Covers[:min(len(x.Covers), maxCovers)]
	for len(x.Covers) > 0 && proto.Size(x) > maxBody {
		x.Covers = x.Covers[:len(x.Covers)-1]
	}
	if over := proto.Size(x) - maxBody; over > 0 {
		x.Reason = Cut(x.Reason, len(x.Reason)-over)
	}
	return x
}

func body[M proto.Message](raw []byte, m M, valid func(M) bool) (M, error) {
	err := unmarshal(raw, m)
	if err == nil && !valid(m) {
		err = ErrMalformed
	}
	return m, err
}

// Body returns m as the body of a fact or a decision. Its text must be valid
// UTF-8.
func Body(m proto.Message) []byte {
	raw, err := proto.Marshal(m)
	if err != nil {
		return nil
	}
	return raw
}

// endMs is the year 10000, which a [time.Time] in JSON cannot have.
const endMs = 253402300800000

// Time converts Unix milliseconds to a time. It returns the zero time if ms is 0 or out of range.
func Time(ms uint64) time.Time {
	if ms == 0 || ms >= endMs {
		return time.Time{}
	}
	return time.UnixMilli(int64(ms)).UTC()
}

// Milliseconds returns t as it is sent; 0 for the zero time.
func Milliseconds(t time.Time) uint64 {
	if t.IsZero() || t.UnixMilli() < 0 {
		return 0
	}
	return uint64(t.UnixMilli())
}
