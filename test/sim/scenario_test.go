//go:build slow

package sim

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"
)

// scenario holds all inputs of a world. A failing one can therefore be saved in a file, and shrunk.
type scenario struct {
	// Seed decides each delay and each loss, and what clients do next.
	Seed uint64 `json:"seed"`
	// Single listeners do not tell clients apart, and API servers speak plain HTTP: then
	// a connection can break inside an answer. Otherwise every client has its own
	// identity, and there is TLS.
	Single   bool `json:"single,omitempty"`
	Relays   int  `json:"relays"`
	Servers  int  `json:"servers"`
	Attempts int  `json:"attempts"`        // retry.maxAttempts
	Hedge    span `json:"hedge,omitempty"` // hedge.after; 0: auto
	// Relaying lets relays reach API servers through each other.
	Relaying bool `json:"relaying,omitempty"`
	// Calm says that no connection breaks by itself, and no datagram is lost.
	Calm    bool    `json:"calm,omitempty"`
	Clients []role  `json:"clients"`
	Events  []event `json:"events"`
}

// role is what a client does.
type role struct {
	Does string `json:"does"` // a key of roles
	// Until is when its token expires; 0: never.
	Until span `json:"until,omitempty"`
	// Proxy gives it a `kuberelay proxy` of its own, in front of all relays.
	Proxy bool `json:"proxy,omitempty"`
	// Reads is the size of its burst.
	Reads int `json:"reads,omitempty"`
}

// event is one occurrence of a trouble.
type event struct {
	At   span   `json:"at"`
	For  span   `json:"for"`
	What string `json:"what"` // a key of troubles
	// Who and To are the numbers of a relay, an API server or a client, as the trouble
	// needs them.
	Who int `json:"who"`
	To  int `json:"to,omitempty"`
}

func (e event) String() string {
	return fmt.Sprintf("%v for %v: %s %d %d", time.Duration(e.At), time.Duration(e.For), e.What, e.Who, e.To)
}

// span is a duration that is written as text.
type span time.Duration

// MarshalText implements [encoding.TextMarshaler].
func (s span) MarshalText() ([]byte, error) { return []byte(time.Duration(s).String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *span) UnmarshalText(text []byte) error {
	d, err := time.ParseDuration(string(text))
	*s = span(d)
	return err
}

// scenarioOf draws the scenario of a seed.
func scenarioOf(seed uint64) scenario {
	random := rand.New(rand.NewPCG(seed, 1<<32))
	switch seed % 50 {
	case 19, 31, 43, 46:
		return partialScenarioOf(seed, random)
	case 12:
		return busyScenarioOf(seed, random)
	case 37:
		return takeoverScenarioOf(seed, random)
	case 25:
		return burstScenarioOf(seed, random)
	case 49:
		return floodScenarioOf(seed, random)
	}
	s := scenario{Seed: seed, Single: random.IntN(3) == 0, Relays: 1, Servers: 2 + random.IntN(3), Attempts: 2 + random.IntN(2)}
	if !s.Single {
		s.Relays = 1 + random.IntN(3)
	}
	if random.IntN(2) == 0 {
		s.Hedge = span(100 * time.Millisecond)
	}
	s.Clients = []role{{Does: "watch"}, {Does: "trade"}, {Does: "trade"}, {Does: "trade"}}
	for range random.IntN(3) {
		s.Clients = append(s.Clients, role{Does: []string{"watch", "upload", "leave", "trade", "hurry"}[random.IntN(5)]})
	}
	if !s.Single && seed%2 == 0 { // without a credential, watches are not shared
		s.Clients[0].Does = "twins"
	}
	if !s.Single && random.IntN(4) == 0 {
		s.Clients[random.IntN(len(s.Clients))].Until = span(random.Int64N(int64(badTime)))
	}
	if s.Relays > 1 {
		s.join(random)
	}
	if seed%3 == 0 {
		s.calmDown(random)
	}
	kinds := troublesOf(s)
	for at := time.Duration(0); ; {
		at += time.Duration(random.Int64N(int64(2 * time.Second)))
		if at >= badTime {
			if !s.Calm && seed%5 == 4 {
				s.addTenant(random)
			}
			return s
		}
		kind := kinds[random.IntN(len(kinds))]
		who, to := troubles[kind].between(s)
		s.Events = append(s.Events, event{
			At: span(at), For: span(random.Int64N(int64(10 * time.Second))),
			What: kind, Who: random.IntN(who), To: random.IntN(to),
		})
	}
}

// join may make the relays one installation, and adds events that exercise it.
func (s *scenario) join(random *rand.Rand) {
	within := func(d time.Duration) span { return span(random.Int64N(int64(d))) }
	if s.Relaying = random.IntN(3) > 0; s.Relaying {
		s.Events = append(s.Events, event{
			At: within(badTime / 2), For: span(4*time.Second) + within(badTime/2), What: "all servers are unreachable", Who: random.IntN(s.Relays),
		})
	}
	if random.IntN(3) == 0 {
		return
	}
	for n := range s.Clients {
		s.Clients[n].Proxy = n != 2 && n != 3
	}
	if random.IntN(2) == 0 {
		return
	}
	// Each relay gets a revocation of which the others do not hear, because any of them may have the watch.
	s.Clients[0].Does = "watch"
	for turn, n := range random.Perm(s.Relays) {
		at := span(turn)*span(badTime/3) + within(2*time.Second)
		s.Events = append(s.Events,
			event{At: at, For: span(time.Second), What: "the relay is mute", Who: n},
			event{At: at + within(time.Second/2), For: span(time.Second), What: "the client is revoked", Who: n})
	}
}

// calmDown makes a world in which all servers stay READY for the first half of the faults, while one of them
// lags. Only there can checkers tell that a retry or a move was needless. Then the servers drop their
// connections while they throttle, or the second cluster gets an address.
func (s *scenario) calmDown(random *rand.Rand) {
	s.Calm = true
	s.Clients = append(s.Clients, role{Does: "roll out", Proxy: s.hasProxies() && random.IntN(2) == 0}, role{Does: "list"}, role{Does: "watch later"})
	s.Events = []event{{For: span(badTime), What: "the server lags", Who: random.IntN(s.Servers)}}
	half := span(badTime / 2)
	switch {
	case random.IntN(2) == 0:
		s.Events = append(s.Events, event{At: half, For: half, What: "the cluster throttles"})
		for n := range s.Servers {
			s.Events = append(s.Events, event{At: half + span(n)*span(100*time.Millisecond), What: "the server has crashed", Who: n})
		}
	case s.hasProxies():
		s.Events = append(s.Events, event{At: half, For: half, What: "the host joins another cluster", Who: random.IntN(s.Relays)})
	default:
		s.Events = append(s.Events, event{At: half, For: half, What: "the address is reused", Who: random.IntN(s.Servers)})
	}
}

// hasProxies reports whether any client's requests take two hops.
func (s scenario) hasProxies() bool {
	return slices.ContainsFunc(s.Clients, func(c role) bool { return c.Proxy })
}

// readScenario reads a file that [scenario.write] has written.
func readScenario(path string) (s scenario, err error) {
	raw, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(raw, &s)
	}
	return s, err
}

func (s scenario) write(path string) error {
	raw, err := json.MarshalIndent(s, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(raw, '\n'), 0o600)
}
