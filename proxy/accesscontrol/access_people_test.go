package accesscontrol

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/limit"
)

func newTeam(counts *Counts) *Client {
	team := &Client{Name: "dev", Grants: map[string]*Grant{"prod": {Terms: Terms{PolicyName: "all"}}}, OnRequest: map[string][]*Grant{"prod": {{PolicyName: "more"}}}}
	team.People = NewPeople(team, counts, limit.Config{MaxWatches: 1})
	return team
}

func TestEachPersonIsAClient(t *testing.T) {
	var counts Counts
	team := newTeam(&counts)
	ann, ben := team.People.Of("ann"), team.People.Of("ben")
	if ann.Name != "dev/ann" || ann.Grants["prod"].PolicyName != "all" || ann.OnRequest["prod"][0].PolicyName != "more" || ann.People != nil {
		t.Errorf("ann is %+v", ann)
	}
	if ann.Grants["prod"] == ben.Grants["prod"] || ann.Limiter == ben.Limiter {
		t.Error("ann and ben share limits or the retry budget")
	}
	if again := newTeam(&counts).People.Of("ann"); again == ann || again.Limiter != ann.Limiter {
		t.Error("the next generation does not count where the last one stopped")
	}
	counts.Limit(map[string]limit.Config{"dev": {MaxWatches: 2}})
	for range 2 {
		if err := ann.Limiter.Admit(limit.Watch); err != nil {
			t.Errorf("after the limit was raised: %v", err)
		}
	}
	counts.Limit(nil)
	if again := newTeam(&counts).People.Of("ann"); again.Limiter == ann.Limiter {
		t.Error("the count outlives its client")
	}
}

func TestPersonsWhoAreGoneAreForgotten(t *testing.T) {
	var counts Counts
	people := newTeam(&counts).People
	busy, open := people.Of("busy"), people.Of("open")
	busy.Seen.note(time.Now())
	if err := open.Limiter.Admit(limit.Watch); err != nil {
		t.Fatal(err)
	}
	for i := range personsKept {
		people.Of(fmt.Sprint("gone", i))
	}
	if n := len(people.All()); n != 4 { // the last two came after the look
		t.Errorf("%d persons are known, want 4", n)
	}
	if people.Of("busy") != busy || people.Of("open") != open {
		t.Error("somebody who is here was forgotten")
	}
	if n := len(counts.byName); n > 10 {
		t.Errorf("%d are counted", n)
	}
}

func TestManyRequestsOfOnePersonAtOnce(t *testing.T) {
	var counts Counts
	people := newTeam(&counts).People
	var all sync.WaitGroup
	found := make([]*Client, 50)
	for i := range found {
		all.Go(func() { found[i] = people.Of("ann") })
	}
	all.Wait()
	for _, c := range found {
		if c != found[0] {
			t.Fatal("one person is two clients")
		}
	}
}
