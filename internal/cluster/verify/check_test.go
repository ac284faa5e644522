package verify

import (
	"errors"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

var errMismatch = ForeignError{errors.New("is a loop")}

func pair() *fixture { return track(server, configured) }

func TestWhenAProbeRequestsTheUID(t *testing.T) {
	type result struct{ read, ownTimeout bool }
	no, withinProbe, ownTimeout := result{}, result{read: true}, result{true, true}
	errPlugin := errors.New("the plugin has failed")
	for name, test := range map[string]struct {
		f     *fixture
		probe Probe
		want  result
	}{
		"an unverified address":      {pair(), passes, ownTimeout},
		"a sole address":             {track(server), passes, withinProbe},
		"a verified address":         {pair().verifyAll(), passes, no},
		"over a new connection":      {pair().verifyAll(), reconnects, withinProbe},
		"with another status":        {pair().verifyAll(), regular(health.Result{Kind: health.Pass, Code: 403}), withinProbe},
		"verified and not ready":     {pair().verifyAll(), regular(health.Result{Kind: health.NotReady, Code: 500}), no},
		"a follow-up probe":          {pair(), Probe{Result: passes.Result}, no},
		"a host":                     {pair(), Probe{Result: passes.Result, Regular: true, KnownHost: true}, no},
		"the wrong kind of server":   {pair(), Probe{Result: passes.Result, Regular: true, Mismatch: errMismatch}, no},
		"a throttled probe":          {pair(), regular(health.Result{Kind: health.Pass, Code: 429}), no},
		"after a throttled request":  {pair().after(0, passes, status429), passes, no},
		"a refused credential":       {pair(), regular(health.Result{Kind: health.Credential, Code: 401}), no},
		"no credential":              {pair(), regular(health.Result{Kind: health.Pass, Code: 200, CredentialErr: errPlugin}), no},
		"refused connections":        {pair().after(0, refused, noReply), refused, no},
		"a first timeout":            {pair(), timesOut, no},
		"a second timeout":           {pair().after(0, timesOut, noReply), timesOut, ownTimeout},
		"one that the plugin shared": {pair().after(0, timesOut, noReply), regular(health.Result{Kind: health.Timeout, CredentialErr: errPlugin}), ownTimeout},
		"one at a sole address":      {track(server).after(0, timesOut, noReply), timesOut, no},
		"one beside a verified one":  {pair().after(0, timesOut, noReply).after(1, passes, prodUID), timesOut, no},
	} {
		c, _ := test.f.at[0].BeginProbe()
		read, own := c.SetProbe(test.probe, test.f.now)
		want(t, name, result{read, own}, test.want)
	}
}

func TestAnAddressWhoseProbesAreRefusedNeedsTheUID(t *testing.T) {
	unauthorized := regular(health.Result{Kind: health.Credential, Code: 401})
	reconnected := regular(health.Result{Kind: health.Credential, Code: 401, Reconnected: true})
	noCredential := regular(health.Result{Kind: health.Credential, Code: 401, CredentialErr: errors.New("the plugin has failed")})
	beside := func() *fixture { return pair().verifyAll().advance(validFor).after(1, passes, prodUID) }
	verified := func() *fixture { return beside().after(0, unauthorized, prodUID) }
	refused := func() *fixture { return beside().after(0, unauthorized, status401) }
	atAHost := unauthorized
	atAHost.ListedHost = true
	for name, test := range map[string]struct {
		f     *fixture
		probe Probe
		reply reply
		read  bool
		want  State
	}{
		"the cluster's UID verifies it":       {beside(), unauthorized, prodUID, true, Verified},
		"another UID excludes it":             {beside(), unauthorized, otherOne, true, Foreign},
		"a 401 does not verify it":            {beside(), unauthorized, status401, true, Unverified},
		"a 403 does not verify it":            {beside(), unauthorized, status403, true, Unverified},
		"a 500 does not verify it":            {beside(), unauthorized, status500, true, Unverified},
		"a web page does not verify it":       {beside(), unauthorized, webPage, true, Unverified},
		"it is asked once for a connection":   {verified(), unauthorized, otherOne, false, Verified},
		"it is asked on a new connection":     {verified(), reconnected, otherOne, true, Foreign},
		"not at a host, which a 403 verifies": {beside(), atAHost, status403, false, Unverified},
		"not right after a 401":               {refused(), unauthorized, prodUID, false, Unverified},
		"again after a minute":                {refused().advance(time.Minute).after(1, passes, prodUID), unauthorized, prodUID, true, Verified},
		"at once if a probe passes":           {refused(), passes, prodUID, true, Verified},
		"not if it is exempt":                 {pair().verifyAll().advance(validFor), unauthorized, prodUID, false, Unverified},
		"not if the UID is hidden":            {beside().after(1, reconnects, status403), unauthorized, status403, false, Unverified},
		"not if no UID is known":              {track(configured, server), unauthorized, prodUID, false, Unverified},
		"not without a credential":            {beside(), noCredential, prodUID, false, Unverified},
		"not after a TLS alert":               {beside(), regular(health.Result{Kind: health.Credential}), prodUID, false, Unverified},
	} {
		c := test.f.begin(0, test.probe, test.reply)
		c.Finish(test.f.now)
		want(t, name+": the UID is requested", !c.askedAt.IsZero(), test.read)
		want(t, name, test.f.state(0), test.want)
	}
}

func TestTheDelayAfterAFailedUIDRequest(t *testing.T) {
	exempt := func() *fixture { return pair().verifyAll().advance(validFor) }
	unusable := func() *fixture { return exempt().after(1, passes, prodUID) }
	for name, test := range map[string]struct {
		f     *fixture
		reply reply
		want  time.Duration
	}{
		"success":                           {exempt(), prodUID, 0},
		"a server that may be starting":     {pair(), status500, 0},
		"429 at such a server":              {pair(), status429, 5 * time.Second},
		"429":                               {unusable(), status429, 5 * time.Second},
		"Retry-After":                       {unusable(), reply{failure: health.IdentityError{RetryAfter: time.Second}}, time.Second},
		"an unusable address":               {unusable(), status500, 0},
		"a web page there":                  {unusable(), webPage, 0},
		"an exempt address":                 {exempt(), status500, 5 * time.Second},
		"a web page at an exempt address":   {exempt(), webPage, time.Minute},
		"one at the only verified address":  {pair().after(0, passes, prodUID), webPage, time.Minute},
		"a verified address":                {pair().verifyAll(), status500, 5 * time.Second},
		"a verified address that sends 403": {pair().verifyAll(), status403, 0},
	} {
		f := test.f.after(0, reconnects, test.reply)
		want(t, name, f.at[0].nextRead.Sub(f.now), test.want)
	}
}

func TestWhatAHostsReportMeans(t *testing.T) {
	f, empty := track(server), hosts.Report{Cluster: "prod"}
	for _, step := range []struct {
		name   string
		after  time.Duration
		report hosts.Report
		want   responseKind
	}{
		{"the first report without a UID", 0, empty, noResponse},
		{"the host says that the UID is hidden", 0, hosts.Report{Cluster: "prod", UIDHidden: true}, forbidden},
		{"the client may not use the cluster", 0, hosts.Report{}, noGrant},
		{"a host that never reports a UID", emptyReportGrace, empty, forbidden},
		{"the host has not read it yet", time.Minute, hosts.Report{Cluster: "prod", Problem: hosts.Unidentified}, noResponse},
		{"a UID", time.Minute, hosts.Report{Cluster: "prod", UID: "prod"}, hasUID},
		{"none just after that", time.Second, empty, noResponse},
	} {
		want(t, step.name, f.advance(step.after).begin(0, reports(step.report), noReply).response.kind, step.want)
	}
}

func TestEffects(t *testing.T) {
	saved := func(f *fixture, uid string) *fixture { f.savedUID = uid; return f }
	failing := func() *fixture { return pair().after(0, refused, noReply) }
	for name, test := range map[string]struct {
		f     *fixture
		at    int
		probe Probe
		reply reply
		want  Effects
	}{
		"the first UID":              {pair(), 0, passes, prodUID, Effects{UID: "prod", SaveUID: true, ProbeOthers: true}},
		"the same UID again":         {pair().verifyAll(), 0, reconnects, prodUID, Effects{UID: "prod"}},
		"a hidden UID":               {saved(pair(), "prod"), 0, passes, status403, Effects{ProbeOthers: true}},
		"a provisional UID":          {failing(), 1, passes, prodUID, Effects{UID: "prod", ProbeOthers: true}},
		"it is confirmed":            {failing().after(1, passes, prodUID), 0, passes, prodUID, Effects{UID: "prod", SaveUID: true}},
		"it turns out to be hidden":  {failing().after(1, passes, prodUID), 0, passes, status403, Effects{ProbeOthers: true}},
		"a sole address is rebuilt":  {track(server).verifyAll(), 0, reconnects, otherOne, Effects{UID: "other", PreviousUID: "prod", SaveUID: true, ProbeOthers: true}},
		"it had a saved UID":         {saved(track(server), "other"), 0, passes, prodUID, Effects{UID: "prod", SaveUID: true, ProbeOthers: true}},
		"a verified address changes": {pair().verifyAll(), 1, reconnects, otherOne, Effects{UID: "prod", CloseIdle: true, SaveExcluded: true}},
		"it becomes a loop":          {pair().verifyAll(), 1, Probe{Mismatch: errMismatch}, noReply, Effects{UID: "prod", CloseIdle: true}},
		"the primary fails at first": {pair(), 0, refused, noReply, Effects{ProbeOthers: true}},
		"it fails again":             {failing(), 0, refused, noReply, Effects{}},
		"it fails later":             {pair().verifyAll(), 0, refused, noReply, Effects{UID: "prod"}},
		"it passes without a UID":    {pair(), 0, passes, noReply, Effects{}},
		"it starts, and sends 403":   {failing(), 0, regular(health.Result{Kind: health.NotReady, Code: 500}), status403, Effects{}},
		"only its /livez passes":     {pair(), 0, Probe{Result: reports(hosts.Report{UIDHidden: true}).Result}, noReply, Effects{}},
		"another address fails":      {pair(), 1, refused, noReply, Effects{}},
	} {
		got, _ := test.f.probe(test.at, test.probe, test.reply)
		want(t, name, got, test.want)
	}
}

func TestWhichProbesCountAsFailed(t *testing.T) {
	host := func(p hosts.Problem) Probe {
		return regular(health.Result{Kind: health.NotReady, Host: &hosts.Report{Problem: p}})
	}
	for name, test := range map[string]struct {
		probe Probe
		want  bool
	}{
		"a pass":                   {passes, false},
		"a refused connection":     {refused, true},
		"a follow-up probe":        {Probe{Result: refused.Result}, false},
		"a problem of this host":   {regular(health.Result{Kind: health.Local}), false},
		"the wrong kind of server": {Probe{Result: passes.Result, Regular: true, Mismatch: errMismatch}, true},
		"a starting host":          {host(hosts.Unidentified), false},
		"a host that is cut off":   {host(hosts.CutOff), true},
	} {
		_, failing := pair().after(0, test.probe, noReply).at[0].BeginProbe()
		want(t, name, failing, test.want)
	}
}
