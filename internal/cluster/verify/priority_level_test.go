package verify

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// noHeader is the level of a server without API Priority and Fairness.
const noHeader = "none"

func flowControl(level string) health.FlowControl {
	if level == noHeader {
		return health.FlowControl{}
	}
	return health.FlowControl{Named: true, PriorityLevel: level}
}

func naming(p Probe, level string) Probe {
	p.FlowControl = flowControl(level)
	return p
}

func forbiddenWith(level string) reply {
	return reply{failure: health.IdentityError{Withheld: true, FlowControl: flowControl(level)}}
}

// names probes an address that hides the UID, and names a level in each response.
func (f *fixture) names(i int, level string) *fixture {
	return f.after(i, naming(reconnects, level), forbiddenWith(level))
}

func (f *fixture) dies(i int) *fixture { return f.down(i).after(i, refused, noReply) }

// limited returns two servers that hide the UID, and name the level a.
func limited() *fixture { return track(server, configured).names(0, "a").names(1, "a") }

func (f *fixture) cached(levels ...string) *fixture {
	f.RestoreLevels(levels, true)
	return f
}

func (f *fixture) mayDial(i int) bool {
	decision, _ := f.at[i].MayDial(new(Dial), f.now)
	return decision == Allow
}

func TestWhichAddressesLevelsVerify(t *testing.T) {
	resolved := Address{Primary: true}
	three := func() *fixture { return track(server, configured, configured) }
	for name, c := range map[string]struct {
		*fixture
		want [2]bool // whether the first two addresses get connections
	}{
		"a server restarts":                   {limited().restart(1).names(1, "a"), [2]bool{true, true}},
		"another cluster takes its address":   {limited().restart(1).names(1, "b"), [2]bool{true, false}},
		"it stays refused as the last one":    {limited().restart(1).names(1, "b").dies(0).names(1, "b"), [2]bool{true, false}},
		"the address returns to the cluster":  {limited().restart(1).names(1, "b").names(0, "a").restart(1).names(1, "a"), [2]bool{true, true}},
		"a server is starting":                {limited().restart(1).names(1, ""), [2]bool{true, false}},
		"it turns out to be another's":        {limited().restart(1).names(1, "").names(1, "b"), [2]bool{true, false}},
		"it names no level":                   {limited().restart(1).names(1, noHeader), [2]bool{true, true}},
		"only it names one":                   {track(server, configured).names(0, noHeader).names(1, "a"), [2]bool{true, true}},
		"all levels are always empty":         {track(server, configured).names(0, "").names(1, ""), [2]bool{true, true}},
		"the level changes at the last one":   {limited().dies(0).names(1, "b").restart(1).names(1, "b"), [2]bool{false, true}},
		"it changes while a server is down":   {limited().restart(1).names(1, "b").names(0, "b").names(1, "b"), [2]bool{true, true}},
		"the servers disagree":                {limited().names(0, "b").names(1, "a").restart(1).names(1, "a"), [2]bool{true, true}},
		"the cluster is rebuilt":              {limited().restart(0, 1).names(1, "b").names(0, "b").names(1, "b"), [2]bool{true, true}},
		"a server of the old one returns":     {limited().dies(1).restart(0).names(0, "b").names(1, "a"), [2]bool{true, false}},
		"the other server is slow":            {limited().after(1, timesOut, noReply).restart(0).names(0, "b"), [2]bool{false, true}},
		"only its 403 names a level":          {limited().after(1, passes, noReply).restart(0).names(0, "b"), [2]bool{false, true}},
		"the primary changes while idle":      {limited().advance(time.Hour).names(0, "b").names(1, "a"), [2]bool{false, true}},
		"the levels change while idle":        {limited().advance(time.Hour).names(0, "b").names(1, "b").advance(readRetryInterval).names(0, "b").names(1, "b"), [2]bool{true, true}},
		"an address changes during a timeout": {limited().after(1, timesOut, noReply).names(1, "b"), [2]bool{true, false}},
		"one of a name's addresses changes":   {track(resolved, resolved).cached("a").names(0, "b").names(1, "a"), [2]bool{false, true}},
		"all of them change":                  {track(resolved, resolved).cached("a").names(0, "b").names(1, "b").advance(readRetryInterval).names(0, "b"), [2]bool{true, true}},
		"another cluster takes the primary":   {limited().restart(0).names(0, "b"), [2]bool{false, true}},
		"and the last server dies":            {limited().restart(0).names(0, "b").dies(1).names(0, "b"), [2]bool{false, false}},
		"the primary is first to see an edit": {limited().restart(0).names(0, "b").names(1, "b").names(0, "b"), [2]bool{true, true}},
		"the other server names no level":     {track(server, configured).names(0, "a").names(1, noHeader).restart(0).names(0, "b"), [2]bool{true, false}},
		"the only server is starting":         {track(server, discovered).names(0, "a").restart(0).names(0, ""), [2]bool{true, false}},
		"a start from the cache":              {track(server, configured).cached("a").dies(0).names(1, "a"), [2]bool{false, true}},
		"another cluster at a cached address": {track(server, configured).cached("a").dies(0).names(1, "b"), [2]bool{true, false}},
		"a rebuild since the last process":    {track(server, configured).cached("a").names(0, "b").names(1, "b"), [2]bool{true, true}},
		"the first to respond is provisional": {track(server, configured).dies(0).names(1, "b").names(0, "a").names(1, "b"), [2]bool{true, false}},
		"also if the primary was starting":    {track(server, configured).names(0, "").names(1, "b").names(0, "a").names(1, "b"), [2]bool{true, false}},
		"until then, it defines the levels":   {three().dies(0).names(2, "a").names(1, "b"), [2]bool{false, false}},
		"the UID overrules the levels": {
			track(server, configured).after(0, naming(passes, "a"), prodUID).after(1, naming(passes, "b"), prodUID), [2]bool{true, true},
		},
	} {
		want(t, name, [2]bool{c.mayDial(0), c.mayDial(1)}, c.want)
	}
}

func TestOneKnownLevelInAnyResponseSuffices(t *testing.T) {
	withSchema := func(level, schema string) Probe {
		p := naming(reconnects, level)
		p.FlowControl.FlowSchema = schema
		return p
	}
	start := func() *fixture {
		f := track(server, configured)
		for i := range f.at {
			f.after(i, withSchema("exempt", "probes"), forbiddenWith("global-default"))
		}
		return f.dies(0).restart(1)
	}
	want(t, "the FlowSchema", start().after(1, withSchema("new", "probes"), forbiddenWith("newer")).state(1), Verified)
	want(t, "the 403's level", start().after(1, withSchema("new", "new"), forbiddenWith("global-default")).state(1), Verified)
	want(t, "neither", start().after(1, withSchema("new", "new"), forbiddenWith("newer")).state(1), Unverified)
}

func TestACheckForAWriteComparesLevelsToo(t *testing.T) {
	for level, decision := range map[string]Decision{"a": Allow, "b": Deny} {
		f := track(server, configured).verifyAll().names(0, "a").names(1, "a").restart(1)
		got, _, checked := f.write(1, f.now, forbiddenWith(level))
		want(t, level+": checked", checked, true)
		want(t, level, got, decision)
	}
}

func TestOverloadIsNoSignOfAnotherCluster(t *testing.T) {
	ours := naming(passes, "exempt")
	throttled := reply{failure: health.IdentityError{Throttled: true, FlowControl: flowControl("global-default")}}
	f := track(server, configured).after(0, ours, prodUID).after(1, ours, prodUID).restart(0, 1)
	f.after(0, timesOut, throttled).after(0, timesOut, throttled).after(1, ours, prodUID)
	want(t, "the UID was requested", f.at[0].readFailure != "", true)
	want(t, "the throttled server is another cluster's", f.at[0].WasForeign(), false)
}

func TestAHostNeedsNoLevel(t *testing.T) {
	drained := regular(health.Result{Kind: health.NotReady, Code: 200, Host: &hosts.Report{UIDHidden: true, Problem: hosts.Drained}})
	want(t, "its state", track(server, configured).names(0, "a").after(1, drained, noReply).state(1), Verified)
}

func TestARefusalNamesItsCause(t *testing.T) {
	f := limited().restart(1)
	_, err := f.probe(1, naming(passes, "b"), forbiddenWith("b"))
	want(t, "the cause", CauseOf(err), cause.OtherPriorityLevel)
	want(t, "connections are closed", errors.As(err, new(ForeignError)), true)
	_, err = f.names(0, "a").probe(1, refused, noReply)
	want(t, "without a response", errors.As(err, new(ForeignError)), false)
}

func TestLevelsAreSavedWhenTheyChange(t *testing.T) {
	saves := func(f *fixture, i int, level string) bool {
		effects, _ := f.probe(i, naming(reconnects, level), forbiddenWith(level))
		return effects.SaveLevels
	}
	f := track(server, configured)
	want(t, "the first", saves(f, 0, "a"), true)
	want(t, "the same", saves(f, 1, "a"), false)
	want(t, "a new one", saves(f, 0, "b"), true)
	want(t, "servers that disagree", saves(f, 1, "a") || saves(f, 0, "b"), false)
	want(t, "cached ones", saves(track(server).cached("a"), 0, "a"), false)

	inherited := track(server)
	inherited.RestoreLevels([]string{"a"}, false)
	want(t, "another origin's", saves(inherited, 0, "a"), true)

	provisional := track(server, configured).dies(0)
	want(t, "provisional ones", saves(provisional, 1, "a") || len(provisional.Levels()) > 0, false)
	want(t, "once the primary has confirmed them", saves(provisional, 0, "a"), true)

	for n := range 2 * maxLevels {
		f.names(0, strconv.Itoa(n))
	}
	want(t, "how many are kept", len(f.Levels()), maxLevels)

	effects, _ := f.dies(1).restart(0).probe(0, naming(passes, "c"), forbiddenWith("c"))
	want(t, "a rebuild", effects, Effects{SaveLevels: true, NewLevels: true, ProbeOthers: true})
	want(t, "the levels after it", slices.Equal(f.Levels(), []string{"c"}), true)

	rebuilt := withSavedUID().cached("a").after(0, naming(passes, "c"), otherOne)
	want(t, "the levels with a new UID", slices.Equal(rebuilt.Levels(), []string{"c"}), true)
}

// answers is a probe of a server that names a level to anonymous requests, as package cluster sends it.
func (f *fixture) answers(i int, p Probe, r reply, level string) *fixture {
	if _, omits := f.at[i].OmitsCredential(); omits {
		return f.after(i, naming(anonymous, level), r)
	}
	if f.at[i].NeedsAnonymousLevel(p, f.state(i) == Verified) {
		p.Repeated = new(naming(anonymous, level).Result)
	}
	return f.after(i, p, r)
}

// refusesNaming has an address refuse the credential for a while.
func (f *fixture) refusesNaming(i int, level string) *fixture {
	for range failuresInARow + 1 {
		f.answers(i, refuses, status401, level)
	}
	return f
}

func TestLevelsIdentifyServersThatRefuseTheCredential(t *testing.T) {
	ours := naming(accepts, "a")
	served := func() *fixture { return track(server, configured).after(0, ours, prodUID).after(1, ours, prodUID) }
	expired := func(level string) *fixture {
		return served().refusesNaming(0, level).refusesNaming(1, level).refusesNaming(0, level)
	}
	inTurn := func(anonymousLevel, returnsWith string) *fixture {
		return served().down(1).refusesNaming(1, returnsWith).answers(0, ours, prodUID, anonymousLevel).refusesNaming(1, returnsWith).
			down(0).refusesNaming(0, returnsWith).refusesNaming(1, returnsWith)
	}
	for name, c := range map[string]struct {
		*fixture
		want [2]State
	}{
		"a server restarts":                       {expired("a").down(1).refusesNaming(1, "a"), [2]State{Verified, Verified}},
		"another cluster takes its address":       {expired("a").down(1).refusesNaming(1, "b"), [2]State{Verified, Unverified}},
		"its 401 alone shows nothing":             {expired("a").down(1).after(1, refuses, status401), [2]State{Verified, Unverified}},
		"it refuses anonymous requests":           {expired("a").down(1).refusesNaming(1, noHeader), [2]State{Verified, Verified}},
		"anonymous requests have their own level": {expired("strangers").down(1).refusesNaming(1, "strangers"), [2]State{Verified, Verified}},
		"both return without the credential":      {inTurn("a", "a"), [2]State{Verified, Verified}},
		"the same, with a level for strangers":    {inTurn("strangers", "strangers"), [2]State{Verified, Verified}},
		"both return as another cluster's":        {inTurn("a", "b"), [2]State{Unverified, Unverified}},
	} {
		want(t, name, [2]State{c.state(0), c.state(1)}, c.want)
	}

	f := served()
	want(t, "an anonymous request while all is well", f.at[0].NeedsAnonymousLevel(ours, true), false)
	f.down(1).refusesNaming(1, "b").after(0, ours, prodUID)
	want(t, "passthrough before an anonymous level has been compared", f.at[1].LacksOnlyCredential(), true)
	f.answers(0, ours, prodUID, "a")
	want(t, "passthrough after that", f.at[1].LacksOnlyCredential(), false)
	want(t, "another anonymous request", f.at[0].NeedsAnonymousLevel(ours, true), false)
	_, err := f.probe(1, Probe{Result: refuses.Result, Regular: true, Repeated: new(naming(anonymous, "b").Result)}, status401)
	want(t, "the cause", CauseOf(err), cause.OtherPriorityLevel)
}
