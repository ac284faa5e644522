package hosts

import (
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"
)

func knows(s *Service, name string) bool {
	return slices.ContainsFunc(s.Members(), func(m Member) bool { return m.URL.Host == name })
}

func TestAHostThatIsAwayIsRememberedForTwoWeeks(t *testing.T) {
	saved, now := []byte(`{"cluster":"prod","urls":["https://a","https://b"]}`), time.Now() // the stored format, without times
	for i, step := range []struct {
		after         time.Duration
		listed, known bool
	}{{0, false, true}, {keepUnresponsive - time.Hour, false, true}, {0, true, true}, {keepUnresponsive, false, true}, {keepUnresponsive, false, false}} {
		s := NewService(nil, saved) // each step is another process
		s.Follow(nil, now)
		s.SetReport("a:443", listing("", "a"))
		if step.listed {
			s.SetReport("a:443", listing("", "a", "b"))
		}
		now = now.Add(step.after)
		s.Follow(map[string]Standing{"b:443": {Down: true, Away: true}}, now)
		if saved = s.Memory(); knows(s, "b") != step.known {
			t.Fatalf("step %d: %s, want b known: %v", i, saved, step.known)
		}
	}
}

func TestHostsThatAreAwayMakeRoomForNewOnes(t *testing.T) {
	s, all := NewService(nil, nil), map[string]Standing{}
	for i := range 2 * Max {
		name := "h" + strconv.Itoa(i)
		s.SetReport("a:443", listing("", name))
		s.Follow(all, time.Now())
		if all[name+":443"] = (Standing{Down: true, Away: true}); !knows(s, name) || len(s.learned) > Max {
			t.Fatalf("%s is known: %v, among %d hosts", name, knows(s, name), len(s.learned))
		}
	}
}

func TestARemovalHoldsUntilAHostThatKnowsOfRemovalsListsTheHostAgain(t *testing.T) {
	with := func(r *Report, removed ...string) *Report {
		r.Removed = append([]string{}, removed...)
		return r
	}
	saved := []byte(`{"urls":["https://a","https://b"]}`)
	for _, step := range []struct {
		name    string
		a, b    *Report
		removed bool
	}{
		{"a reports the removal", with(listing("", "a"), "https://b"), with(listing("", "b")), true},
		{"no host answers", nil, nil, true},
		{"the removed host speaks for itself", nil, with(listing("", "b"), "https://a"), true},
		{"a host of v0.2.0 lists it", listing("", "a", "b"), nil, true},
		{"a host that has not met its peers lists it", with(listing(Starting, "a", "b")), nil, true},
		{"the removal is undone", with(listing("", "a", "b")), nil, false},
	} {
		s := NewService(nil, saved)
		s.SetReport("a:443", step.a)
		s.SetReport("b:443", step.b)
		s.Follow(map[string]Standing{"b:443": {Busy: true}}, time.Now())
		if saved = s.Memory(); slices.Equal(s.Removed(), []string{"b:443"}) != step.removed || knows(s, "b") == step.removed || !knows(s, "a") {
			t.Errorf("%s: %s, want b removed: %v", step.name, saved, step.removed)
		}
	}
}

func TestIsRefusedCredential(t *testing.T) {
	refused, lost := []byte(`{"details":{"causes":[{"reason":"UpstreamCredential"}]}}`), []byte(`{"details":{"causes":[{"reason":"UpstreamLost"}]}}`)
	if !IsRefusedCredential(http.StatusBadGateway, refused) || IsRefusedCredential(http.StatusBadGateway, lost) {
		t.Error("want only the 502 with the cause UpstreamCredential, which all releases send")
	}
}

func TestOnlyAVerifiedHostNamesTheCluster(t *testing.T) {
	s := NewService(nil, []byte(`{"cluster":"","urls":["https://learned:8443"]}`)) // a stored list without a cluster's name
	s.SetReport("first:8443", &Report{})
	s.Cluster("lab:8443", "lab", false)
	s.SetReport("lab:8443", nil)
	if name := NewService(nil, s.Memory()).VerifiedCluster(); name != "" {
		t.Errorf("a refused host has named the cluster %q", name)
	}
	if name := s.Cluster("prod:8443", "prod", false); name != "prod" {
		t.Errorf("the next host has to report %q", name)
	}
	s.SetReport("first:8443", nil)
	if name := s.Cluster("lab:8443", "lab", false); name != "prod" {
		t.Errorf("during that host's verification, another has to report %q", name)
	}
	s.SetReport("prod:8443", &Report{Cluster: "prod"})
	if name := NewService(nil, s.Memory()).VerifiedCluster(); name != "prod" {
		t.Errorf("the next process has the name %q, want prod", name)
	}
}
