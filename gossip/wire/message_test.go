package wire

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/testing/protocmp"
)

func longText(n int) string { return strings.Repeat("x", n) }

const (
	farMs  = 253370764800000 // the year 9999
	target = "12345678"
)

func factOf(m *Observation) *Fact {
	return &Fact{Kind: Fact_OBSERVATION, Seq: 7, Upstream: []byte(target), Body: Body(m)}
}

func record(node string, epoch uint64, facts ...*Fact) *Message {
	return &Message{Records: []*Record{{Node: node, Epoch: epoch, Facts: facts}}}
}

// sample has a fact of each kind and a decision.
func sample() *Message {
	return &Message{
		Records: []*Record{
			{Node: "a", Epoch: 1, Facts: []*Fact{factOf(&Observation{State: Observation_DOWN, Reason: "refused"}), {Kind: Fact_BEACON, Seq: 2}}},
			{Node: "b", Epoch: 9, Facts: []*Fact{{Kind: Fact_NODE_INFO, Seq: 1, Body: Body(&NodeInfo{KeyIds: []string{"01234567"}})}}},
		},
		Decisions: []*Decision{{Kind: Decision_REVOKE, Target: []byte(target), Counter: 3, By: "a", Body: Body(&Verdict{On: true, Reason: "why"})}},
	}
}

func TestDecodeReversesEncode(t *testing.T) {
	raw := Encode(sample())
	got, err := Decode(raw)
	if diff := cmp.Diff(sample(), got, protocmp.Transform()); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	if Size(sample()) != len(raw) {
		t.Errorf("Size is %d for %d bytes", Size(sample()), len(raw))
	}
}

func TestLongestFactsAndDecisionsFitIntoAPacket(t *testing.T) {
	name, keys := longText(MaxName), make([]string, MaxKeys)
	for i := range keys {
		keys[i] = "01234567"
	}
	for what, m := range map[string]*Message{
		"node info": record(name, MaxSequence-1, &Fact{Kind: Fact_NODE_INFO, Seq: MaxSequence - 1, Body: Body(&NodeInfo{
			Version: longText(MaxVersion), ConfigHash: longText(MaxHash), AdminAddress: longText(MaxAddress), StartedMs: farMs,
			InFlight: 1<<64 - 1, Streams: 1<<64 - 1, KeyIds: keys, Leaving: true,
		})}),
		"observation": record(name, MaxSequence-1, &Fact{Kind: Fact_OBSERVATION, Seq: MaxSequence - 1, Upstream: []byte(target), Body: Body(&Observation{
			State: Observation_MISCONFIGURED, Breaker: Observation_HALF_OPEN, SinceMs: farMs, Reason: longText(MaxReason),
		})}),
		"decision": {Decisions: []*Decision{{Kind: Decision_REVOKE, Target: []byte(target), Counter: MaxSequence - 1, By: name, Body: Body(&Verdict{
			On: true, UntilMs: farMs, AtMs: farMs, Reason: longText(MaxReason),
		})}}},
	} {
		raw := Encode(m)
		if len(raw) > MaxMessage {
			t.Errorf("%s: %d bytes, more than %d", what, len(raw), MaxMessage)
		}
		if _, err := Decode(raw); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestCutSplitsNoCharacter(t *testing.T) {
	for in, want := range map[string]string{
		"": "", "abcd": "abcd", "abcdef": "abcd", "abcé": "abc", "日本": "日", "\xff\xffabc": "?abc", "ab\xffcd": "ab?c",
	} {
		if got := Cut(in, 4); got != want {
			t.Errorf("Cut(%q) = %q, want %q", in, got, want)
		}
	}
}

func appendNumber(out []byte, number protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(out, number, protowire.VarintType), value)
}

func appendText(out []byte, number protowire.Number, value string) []byte {
	return protowire.AppendString(protowire.AppendTag(out, number, protowire.BytesType), value)
}

func TestFieldsAndKindsOfNewerNodesGetThrough(t *testing.T) {
	body := appendText(appendNumber(Body(&Observation{State: Observation_DOWN}), 99, 5), 98, "new")
	want := record("a", 1,
		&Fact{Kind: Fact_OBSERVATION, Seq: 1, Upstream: []byte(target), Body: body},
		&Fact{Kind: 77, Seq: 1, Upstream: []byte("some"), Body: []byte("anything")})
	want.Decisions = []*Decision{{Kind: 55, Target: []byte(target), Counter: 1, By: "a"}}
	raw := appendText(appendNumber(Encode(want), 99, 5), 100, "new")
	raw = protowire.AppendFixed64(protowire.AppendTag(raw, 101, protowire.Fixed64Type), 1)
	got, err := Decode(raw)
	if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" || err != nil {
		t.Fatalf("%v (-want +got):\n%s", err, diff)
	}
	if o, err := got.GetRecords()[0].GetFacts()[0].Observation(); err != nil || o.GetState() != Observation_DOWN {
		t.Errorf("the observation with new fields is %v, %v", o, err)
	}
}

func TestDecodeRefusesWhatIsNotAMessage(t *testing.T) {
	fact := func(change func(*Record, *Fact)) []byte {
		m := record("a", 1, factOf(&Observation{State: Observation_DOWN}))
		change(m.GetRecords()[0], m.GetRecords()[0].GetFacts()[0])
		return Encode(m)
	}
	decision := func(change func(*Decision)) []byte {
		d := &Decision{Kind: Decision_DRAIN, Target: []byte(target), Counter: 1, By: "a"}
		change(d)
		return Encode(&Message{Decisions: []*Decision{d}})
	}
	whole := fact(func(*Record, *Fact) {})
	for name, raw := range map[string][]byte{"a fact": whole, "a decision": decision(func(*Decision) {})} {
		if _, err := Decode(raw); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	for name, c := range map[string]struct {
		raw  []byte
		want error
	}{
		"empty":                           {nil, ErrMalformed},
		"another version":                 {[]byte{2, 1, 2, 3}, ErrVersion},
		"text":                            {[]byte("hello"), ErrVersion},
		"half a message":                  {whole[:len(whole)/2], ErrMalformed},
		"all but the last byte":           {whole[:len(whole)-1], ErrMalformed},
		"a group":                         {protowire.AppendTag([]byte{version}, 1, protowire.StartGroupType), ErrMalformed},
		"a whole group":                   {protowire.AppendTag(protowire.AppendTag([]byte{version}, 50, protowire.StartGroupType), 50, protowire.EndGroupType), ErrMalformed},
		"too long":                        {append([]byte{version}, make([]byte, MaxState)...), ErrOversize},
		"a number in place of a record":   {appendNumber([]byte{version}, 1, 5), ErrMalformed},
		"no node name":                    {fact(func(r *Record, _ *Fact) { r.Node = "" }), ErrMalformed},
		"a node name with a space":        {fact(func(r *Record, _ *Fact) { r.Node = "a b" }), ErrMalformed},
		"a node name that is too long":    {fact(func(r *Record, _ *Fact) { r.Node = longText(MaxName + 1) }), ErrMalformed},
		"no epoch":                        {fact(func(r *Record, _ *Fact) { r.Epoch = 0 }), ErrMalformed},
		"an impossible epoch":             {fact(func(r *Record, _ *Fact) { r.Epoch = MaxSequence }), ErrMalformed},
		"no facts":                        {fact(func(r *Record, _ *Fact) { r.Facts = nil }), ErrMalformed},
		"no sequence":                     {fact(func(_ *Record, f *Fact) { f.Seq = 0 }), ErrMalformed},
		"an impossible sequence":          {fact(func(_ *Record, f *Fact) { f.Seq = 1 << 63 }), ErrMalformed},
		"a fact without a kind":           {fact(func(_ *Record, f *Fact) { f.Kind = 0 }), ErrMalformed},
		"half an upstream ID":             {fact(func(_ *Record, f *Fact) { f.Upstream = []byte("1234") }), ErrMalformed},
		"a body that is too long":         {fact(func(_ *Record, f *Fact) { f.Body = []byte(longText(maxBody + 1)) }), ErrMalformed},
		"a body that cannot be read":      {fact(func(_ *Record, f *Fact) { f.Body = []byte("\xff") }), ErrMalformed},
		"a reason that is too long":       {fact(func(_ *Record, f *Fact) { f.Body = appendText(nil, 4, longText(MaxReason+1)) }), ErrMalformed},
		"a reason that is not UTF-8":      {fact(func(_ *Record, f *Fact) { f.Body = appendText(nil, 4, "\xff") }), ErrMalformed},
		"a reason that is a number":       {fact(func(_ *Record, f *Fact) { f.Body = appendNumber(nil, 4, 4) }), ErrMalformed},
		"a state that is text":            {fact(func(_ *Record, f *Fact) { f.Body = appendText(nil, 1, "DOWN") }), ErrMalformed},
		"node info of an upstream":        {fact(func(_ *Record, f *Fact) { f.Kind = Fact_NODE_INFO }), ErrMalformed},
		"too many keys":                   {fact(func(_ *Record, f *Fact) { *f = *withKeys(MaxKeys + 1) }), ErrMalformed},
		"too many facts of a node":        {fact(func(r *Record, f *Fact) { r.Facts = repeated(f, MaxFacts+1) }), ErrOversize},
		"too many records":                {Encode(&Message{Records: repeated(sample().GetRecords()[0], MaxRecords+1)}), ErrOversize},
		"too many decisions":              {Encode(&Message{Decisions: repeated(sample().GetDecisions()[0], MaxDecisions+1)}), ErrOversize},
		"a decision without a kind":       {decision(func(d *Decision) { d.Kind = 0 }), ErrMalformed},
		"a decision without a target":     {decision(func(d *Decision) { d.Target = nil }), ErrMalformed},
		"a decision without a counter":    {decision(func(d *Decision) { d.Counter = 0 }), ErrMalformed},
		"a decision with a wild counter":  {decision(func(d *Decision) { d.Counter = MaxSequence }), ErrMalformed},
		"a decision without its node":     {decision(func(d *Decision) { d.By = "" }), ErrMalformed},
		"a decision that cannot be read":  {decision(func(d *Decision) { d.Body = []byte("\x0a\xff") }), ErrMalformed},
		"a decision with too long a body": {decision(func(d *Decision) { d.Body = appendText(nil, 90, longText(maxBody)) }), ErrMalformed},
	} {
		t.Run(name, func(t *testing.T) {
			if m, err := Decode(c.raw); !errors.Is(err, c.want) || m != nil {
				t.Errorf("got %v, %v; want the error %v", m, err, c.want)
			}
		})
	}
}

func withKeys(n int) *Fact {
	return &Fact{Kind: Fact_NODE_INFO, Seq: 1, Body: Body(&NodeInfo{KeyIds: repeated("k", n)})}
}

func repeated[T any](value T, n int) []T {
	all := make([]T, n)
	for i := range all {
		all[i] = value
	}
	return all
}

func TestTextThatIsNotUTF8IsNotSent(t *testing.T) {
	if raw := Encode(record("\xff", 1)); raw != nil {
		t.Errorf("the message is %x", raw)
	}
	if raw := Body(&Verdict{Reason: "\xff"}); raw != nil {
		t.Errorf("the body is %x", raw)
	}
}

// Whatever a peer sends is refused, or means the same after it was passed on,
// and each of its parts can be passed on alone.
func FuzzDecode(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte{version})
	f.Add(Encode(sample()))
	f.Add(Encode(sample())[:40])
	f.Add([]byte("\x02hello"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		m, err := Decode(raw)
		if err != nil {
			return
		}
		again, err := Decode(Encode(m))
		if diff := cmp.Diff(m, again, protocmp.Transform()); err != nil || diff != "" {
			t.Fatalf("changed by being passed on: %v\n%s", err, diff)
		}
		for _, r := range m.GetRecords() {
			for _, fact := range r.GetFacts() {
				if n := Size(record(r.GetNode(), r.GetEpoch(), fact)); n > MaxMessage {
					t.Fatalf("a fact alone has %d bytes", n)
				}
			}
		}
		for _, d := range m.GetDecisions() {
			if n := Size(&Message{Decisions: []*Decision{d}}); n > MaxMessage {
				t.Fatalf("a decision alone has %d bytes", n)
			}
		}
	})
}

func TestTimesThatCannotBeSentAreNone(t *testing.T) {
	for ms, want := range map[uint64]time.Time{
		0:       {},
		1500:    time.Unix(1, 5e8).UTC(),
		endMs:   {},
		1 << 63: {},
	} {
		if got := Time(ms); !got.Equal(want) {
			t.Errorf("Time(%d) = %v, want %v", ms, got, want)
		}
	}
	for _, c := range []struct {
		at   time.Time
		want uint64
	}{{time.Time{}, 0}, {time.Unix(1, 5e8), 1500}, {time.Unix(-1, 0), 0}} {
		if got := Milliseconds(c.at); got != c.want {
			t.Errorf("Milliseconds(%v) = %d, want %d", c.at, got, c.want)
		}
	}
}

// TestTheLongestGrantFitsWhereOlderNodesReadIt: they refuse a longer body, and everything that
// comes with it.
func TestTheLongestGrantFitsWhereOlderNodesReadIt(t *testing.T) {
	long := func(n int) string { return strings.Repeat("x", n) }
	v := (&Verdict{
		On: true, UntilMs: endMs - 1, AtMs: endMs - 1, Name: long(MaxPerson), Reason: long(MaxReason),
		Request: long(MaxRequest), WantedMs: maxWantedMs, ApprovedBy: long(MaxApprovedBy),
	}).Fit()
	d := &Decision{Kind: Decision_GRANT, Target: []byte(target), Counter: 1, By: "a", Body: Body(v)}
	read, err := Decode(Encode(&Message{Decisions: []*Decision{d}}))
	if err != nil || len(d.Body) > 640 {
		t.Fatalf("%d bytes: %v", len(d.Body), err)
	}
	got, err := read.Decisions[0].Verdict()
	if err != nil || got.GetName() != v.GetName() || got.GetApprovedBy() != v.GetApprovedBy() || len(got.GetReason()) < 100 {
		t.Errorf("%v, %v", got, err)
	}
	short := (&Verdict{Name: long(MaxPerson), Reason: long(MaxReason)}).Fit()
	if len(short.GetReason()) != MaxReason {
		t.Errorf("the reason of a revocation has %d bytes left", len(short.GetReason()))
	}
	for _, bad := range []*Verdict{{Request: long(MaxRequest + 1)}, {ApprovedBy: long(MaxApprovedBy + 1)}, {WantedMs: maxWantedMs + 1}} {
		d.Body = Body(bad)
		if _, err := Decode(Encode(&Message{Decisions: []*Decision{d}})); err == nil {
			t.Errorf("%v is accepted", bad)
		}
	}
}
