package steering

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// user sends one kind of request, for which the balancer always chooses the server a.
type user struct {
	*Table
	name          string
	servers       []string
	write, sticky bool
}

// send sends a request in a namespace while some servers fail. It returns the servers that were asked, and a !
// if the client has moved.
func (u user) send(namespace, failing string) (asked string) {
	r := Request{u.name, Kind{Verb: "get", Resource: "pods"}, Scope{Namespace: namespace}}
	without := func(ids ...string) []string {
		return slices.DeleteFunc(slices.Clone(u.servers), func(id string) bool { return slices.Contains(ids, id) })
	}
	other := func() string { // one without failures, or else without one in the scope
		var inKind, inScope []string
		for _, f := range u.Failed(r) {
			if inKind = append(inKind, f.Upstream); f.Scope == r.Scope {
				inScope = append(inScope, f.Upstream)
			}
		}
		return append(without(inKind...), without(inScope...)...)[0]
	}
	result := Result{Upstream: "a", First: "a", Sticky: u.sticky}
	if u.Steer(r, Choice{Upstream: "a", Write: u.write, CanRescue: true}) {
		result.Upstream, result.SteeredFrom = other(), "a"
	}
	for {
		asked += result.Upstream
		if !strings.Contains(failing, result.Upstream) {
			result.Succeeded, result.Refused = failing != "404" && failing != "429", failing == "404"
			break
		}
		result.FailedAt = append(result.FailedAt, result.Upstream)
		if !u.AddError(r, Failure{Upstream: result.Upstream}, without(result.Upstream)) || u.write {
			break
		}
		result.Upstream = other()
	}
	if u.End(r, result).Move {
		asked += "!"
	}
	return asked
}

// play runs a script of durations, and of requests in the form NAMESPACE:FAILING:ASKED.
func (u user) play(t *testing.T, script string) {
	t.Helper()
	for i, step := range strings.Fields(script) {
		if d, err := time.ParseDuration(step); err == nil {
			time.Sleep(d)
		} else if parts := strings.Split(step, ":"); u.send(parts[0], parts[1]) != parts[2] {
			t.Fatalf("step %d, %s, has another result", i, step)
		}
	}
}

const fourRescues = "x:a:ab x:a:ab x:a:ab x:a:ab "

func TestDecisions(t *testing.T) {
	const ninePaused = "1:ab:ab 2:ab:ab 3:ab:ab 4:ab:ab 5:ab:ab 6:ab:ab 7:ab:ab 8:ab:ab x:a:ab 9:ab:ab "
	for name, c := range map[string]struct{ user, script string }{
		"a move ends the steering":                      {"sticky write", "x:a:a x:a:b! x::a"},
		"the next request is steered, however late":     {"sticky write", "x:a:a 9m x:a:b!"},
		"unless the error is forgotten":                 {"sticky write", "x:a:a 10m x:a:a"},
		"other namespaces are steered for 30 s":         {"sticky write", "x:a:a y:a:b 29s z:a:b 1s z:a:a y:a:b 30s y::a y::a"},
		"the error's own waits for its comparison":      {"sticky write", "x:a:a y::b 40s y::a x:a:b!"},
		"a 404 keeps the steering for 30 s":             {"sticky write", "x:a:a x:404:b 29s x:404:b 1s x:404:a x:404:a"},
		"another failure ends the steering":             {"sticky write", "x:a:a x:429:b x::a"},
		"unless steering has already helped":            {"write", "x:a:a x:a:b! x:429:b x::b"},
		"a client that has just moved is steered":       {"sticky write", "x:a:a x:a:b! x:a:a x:a:b 29s x:a:b 1s x::a x::a"},
		"the fifth rescue moves, in any namespace":      {"sticky", fourRescues + "y:a:ab!"},
		"a row outlasts another namespace's success":    {"sticky", "x:a:ab y::a x:a:ab y::a x:a:ab y::a x:a:ab y::a x:a:ab!"},
		"scattered errors are no row":                   {"sticky", "1:a:ab y::a 2:a:ab y::a 3:a:ab y::a 4:a:ab y::a 5:a:ab"},
		"a later success in the namespace ends its row": {"sticky", fourRescues + "y::a x::a x:a:ab"},
		"a success ends the row":                        {"sticky", fourRescues + "x::a x:a:ab"},
		"a read tries again every 30 s":                 {"", fourRescues + "x:a:ab! 29s x:a:b 1s x:a:ab x:a:b 30s x:a:ab 30s x::a x::a"},
		"only one request is the trial":                 {"write", "x:a:a x:a:b! 30s x:404:a x::b 30s x::a"},
		"a third server is tried":                       {"three", "x:ab:abc"},
		"also by writes":                                {"three write", "x:ab:a x:ab:b x:ab:c!"},
		"errors at all servers pause the namespace":     {"", "x:ab:ab 29s x:ab:a y:a:ab 1s x:ab:ab"},
		"nothing in it is steered meanwhile":            {"write", "x:ab:a x:ab:b y:a:a x:ab:a y:a:b!"},
		"nine of them pause the kind":                   {"", ninePaused + "y:a:a 30s y:a:ab"},
		"a server whose error is old is tried again":    {"three write", "x:a:a x:ab:b 30s x:c:c x:a:a x:a:b!"},
		"so is one that failed another namespace":       {"", fourRescues + "x:a:ab! y:b:ba"},
		"a write's trials back off to 10 minutes": {"write", "x:a:a x:a:b! 29s x:a:b 1s x:a:a 59s x:a:b 1s x:a:a 119s x:a:b 1s " +
			"x:a:a 239s x:a:b 1s x:a:a 479s x:a:b 1s x:a:a 599s x:a:b 1s x:a:a 599s x:a:b 1s x::a x::a"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := user{new(Table), "ann", []string{"a", "b"}, strings.Contains(c.user, "write"), strings.Contains(c.user, "sticky")}
				if strings.Contains(c.user, "three") {
					u.servers = append(u.servers, "c")
				}
				u.play(t, c.script)
			})
		})
	}
}

func TestWhatBeginsAndEndsAMark(t *testing.T) {
	const marked, moves = fourRescues + "x:a:ab! ", "x:a:a x:a:b! 1s"
	keptFor40Minutes := func(elapsed time.Duration) func(*Table) {
		return func(t *Table) {
			t.KeepMark("a", 40*time.Minute)
			time.Sleep(elapsed)
		}
	}
	opens := func(t *Table) {
		t.BreakerOpened(Request{Kind: Kind{Verb: "get", Resource: "pods"}}, "a", ServerError{})
	}
	for name, c := range map[string]struct {
		write   bool
		clients []string // their scripts
		then    func(*Table)
		want    bool
	}{
		"five rescues":                  {false, []string{marked}, nil, true},
		"then a successful trial":       {false, []string{marked + "30s x::a"}, nil, false},
		"five rescues in one namespace": {false, []string{fourRescues + "y::a x:a:ab!"}, nil, true},
		"then a success in another":     {false, []string{marked + "30s y::a"}, nil, true},
		"then 39 of 40 minutes":         {false, []string{marked}, keptFor40Minutes(39 * time.Minute), true},
		"then all 40 minutes":           {false, []string{marked}, keptFor40Minutes(40 * time.Minute), false},
		"no mark to keep":               {false, []string{fourRescues}, keptFor40Minutes(time.Second), false},
		"then an error elsewhere":       {false, []string{marked, "y:ab:ab"}, nil, false},
		"then a repair":                 {false, []string{marked}, func(t *Table) { t.Repaired("a") }, false},
		"after an error elsewhere":      {false, []string{"y:ab:ab", marked}, nil, false},
		"five rescues of two clients":   {false, []string{fourRescues, "x:a:ab"}, nil, false},
		"the same with an opening":      {false, []string{fourRescues, "x:a:ab"}, opens, true},
		"three moves":                   {true, []string{moves, moves, moves}, nil, true},
		"three moves in two namespaces": {true, []string{moves, moves, "y:a:a y:a:b!"}, nil, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			table := new(Table)
			for i, script := range c.clients {
				user{table, string(rune('A' + i)), []string{"a", "b"}, c.write, false}.play(t, script)
			}
			if c.then != nil {
				c.then(table)
			}
			if mark, ok := table.FailingAt("a"); ok != c.want || ok && mark.Kind.String() != "get pods" {
				t.Errorf("%s: the mark is %+v", name, mark)
			}
		})
	}
}
