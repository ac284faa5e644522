package recording

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// start runs the background work until the test ends.
func (r *rig) start() {
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	r.Run(ctx, &work)
	r.t.Cleanup(func() { cancel(); work.Wait() })
	synctest.Wait()
}

func (r *rig) wantRefusal(why string, edit ...func(*Request)) {
	r.t.Helper()
	_, err := r.request(v5, edit...)
	if wantError(r.t, err, "this exec session must be recorded, and cannot be: "+why); r.config.Directory != "" && strings.Contains(err.Error(), r.config.Directory) {
		r.t.Errorf("the client reads the host's paths: %v", err)
	}
}

func offering(protocols string) func(*Request) {
	return func(r *Request) { r.HTTP.Header = http.Header{protocolField(r.WebSocket): {protocols}} }
}

func TestASessionThatCannotBeRecordedIsRefused(t *testing.T) {
	r := newRig(t, Config{})
	r.wantRefusal(`its sub-protocol "v6.channel.k8s.io" is not known`, offering("base64url.bearer.authorization.k8s.io.dG9rZW4, v6.channel.k8s.io"))
	r.wantRefusal(`its sub-protocol "SPDY/3.1+v4.channel.k8s.io" is not known`, offering("SPDY/3.1+v4.channel.k8s.io"))
	r.wantRefusal("its sub-protocol is not known", offering("Bearer.dG9rZW4"))
	r.wantRefusal(`its sub-protocol "base64.channel.k8s.io" is not known`, func(r *Request) { r.WebSocket = false }, offering("base64.channel.k8s.io"))
	r.wantRefusal("its request has a body", func(r *Request) { r.HTTP.ContentLength = -1 })
	equal(t, r.results(), map[string]uint64{"refused": 5})
	equal(t, r.Running(), nil)
	must(t, r.State().Err)

	r.Configure(Config{})
	r.wantRefusal("recording.directory is not set")
}

func TestTheAPIServerIsOfferedOnlyWhatCanBeRecorded(t *testing.T) {
	r := newRig(t, Config{})
	for _, c := range []struct {
		wire       wire
		sent, want http.Header
	}{
		{v5, http.Header{webSocketField: {"v5.channel.k8s.io,channel.k8s.io"}}, http.Header{webSocketField: {"v5.channel.k8s.io,channel.k8s.io"}}},
		{v5, http.Header{webSocketField: {"v6.channel.k8s.io,v5.channel.k8s.io,channel.k8s.io"}, extensionsField: {"permessage-deflate"}}, http.Header{webSocketField: {"v5.channel.k8s.io, channel.k8s.io"}}},
		{spdyWire(""), http.Header{spdyField: {"v6.channel.k8s.io", "v4.channel.k8s.io", "channel.k8s.io"}}, http.Header{spdyField: {"v4.channel.k8s.io", "channel.k8s.io"}}},
	} {
		r.open(c.wire).Offer(c.sent)
		equal(t, c.sent, c.want)
	}
}

func TestAnAPIServerThatChoosesWhatWasNotOffered(t *testing.T) {
	for want, answer := range map[string]http.Header{
		"v6.channel.k8s.io": {webSocketField: {"v6.channel.k8s.io"}},
		"extension":         {extensionsField: {"permessage-deflate"}},
	} {
		for _, onFailure := range []string{OnFailureBlock, OnFailureIgnore} {
			c, err := newRig(t, Config{OnFailure: onFailure}).request(v5)
			must(t, err)
			if tap, err := c.Switched(answer); tap != nil || (err == nil) != (onFailure == OnFailureIgnore) {
				t.Errorf("%s, %s: tap %v, error %v", want, onFailure, tap, err)
			}
			if failure := c.Close(Outcome{}).Failure; !strings.Contains(failure, want) {
				t.Errorf("%s, %s: the failure is %q", want, onFailure, failure)
			}
		}
	}
}

func TestAShellThatTheClusterRefusesLeavesNoFile(t *testing.T) {
	r := newRig(t, Config{})
	c, err := r.request(v5)
	must(t, err)
	equal(t, c.Close(Outcome{Refused: true}).Recorded, false)
	c.check() // which may come late
	if _, err := os.Stat(r.path("id-001.cast")); !os.IsNotExist(err) || r.logs.Len() > 0 {
		t.Errorf("the file: %v; the log: %v", err, r.logs.All())
	}
	r.wantProblems()
	equal(t, []any{r.listed(Filter{}), r.State().Bytes, r.results()}, []any{[]string(nil), int64(0), map[string]uint64{}})
}

func TestAnOperatorEndsAnyShell(t *testing.T) {
	r := newRig(t, Config{})
	recorded := r.open(v5)
	plain, err := r.request(v5, func(r *Request) { r.Recorded = false }, offering("v6.channel.k8s.io"))
	must(t, err)
	offered := http.Header{webSocketField: {"v6.channel.k8s.io"}}
	plain.Offer(offered)
	if tap, err := plain.Switched(offered); tap != nil || err != nil || offered.Get(webSocketField) != "v6.channel.k8s.io" {
		t.Fatalf("a shell that is not recorded: tap %v, error %v, header %v", tap, err, offered)
	}
	running := r.Running()
	equal(t, []bool{running[0].Recorded, running[1].Recorded}, []bool{true, false})
	for i, c := range []*connection{recorded, plain} {
		ended, found := r.End(running[i].ID, "incident 7")
		equal(t, []any{ended, found}, []any{running[i], true})
		equal(t, flight.Ended(c.ctx), &flight.EndedError{Reason: flight.CloseOperator, Message: "by order of an operator: incident 7"})
		c.Close(Outcome{})
	}
	_, found := r.End(running[0].ID, "again")
	equal(t, []any{found, len(r.Running())}, []any{false, 0})
}

func TestKeystrokesWaitForTheirLineOrASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{Input: true})
		r.start()
		c := r.open(v5)
		c.send(stdin, "w")
		c.send(stdout, "w")
		c.wantEvents()
		c.send(stdin, "\r")
		c.wantEvents("i w", "o w", "i \r")
		c.send(stdout, "$")
		time.Sleep(time.Second)
		c.wantEvents("i w", "o w", "i \r", "o $")
		c.send(stdin, "q")
		c.Close(Outcome{})
		c.wantEvents("i w", "o w", "i \r", "o $", "i q")
	})
}

func TestAShellEndsAtItsLimit(t *testing.T) {
	r := newRig(t, Config{MaxSessionBytes: minLimitBytes})
	c := r.open(v5)
	c.send(stdout, "fits")
	wantError(t, c.fromServer(v5.frame(stdout, strings.Repeat("x", minLimitBytes))), "maxSessionBytes")
	wantError(t, c.fromClient(v5.frame(stdin, "x")), "maxSessionBytes")
	c.wantEnded("it cannot be recorded: its file has reached recording.maxSessionBytes")
	equal(t, c.seen()[stdout], "fits")
	c.Close(Outcome{})
	c.wantEvents("o fits", "m the recording is incomplete: its file has reached recording.maxSessionBytes")

	r.wantRefusal("its file has reached", func(r *Request) { r.Command = []string{strings.Repeat("x", minLimitBytes)} })
	must(t, r.State().Err) // other shells can be recorded
	r.wantProblems()
	equal(t, r.results(), map[string]uint64{"failed": 1, "refused": 1})
}

func TestWithIgnoreShellsGoOnWithoutARecord(t *testing.T) {
	r := newRig(t, Config{MaxSessionBytes: minLimitBytes, OnFailure: OnFailureIgnore})
	c, flood := r.open(v5), strings.Repeat("x", minLimitBytes)
	c.send(stdout, flood)
	c.send(stdout, "more")
	equal(t, []any{c.seen()[stdout], c.ctx.Err(), r.Running()[0].Failure}, []any{flood + "more", nil, errSessionLimit.Error()})
	c.Close(Outcome{})
	c.wantEvents("m the recording is incomplete: " + errSessionLimit.Error())

	must(t, os.RemoveAll(r.path()))
	c, err := r.request(v5)
	must(t, err)
	result := c.Close(Outcome{})
	equal(t, []any{result.Recorded, result.Failure}, []any{false, errGone.Error()})
	equal(t, r.results(), map[string]uint64{"failed": 2})
	equal(t, r.logs.FilterMessage("cannot record an exec session").Len(), 2)
}

func TestAReloadToBlockEndsShellsWithoutARecord(t *testing.T) {
	r := newRig(t, Config{MaxSessionBytes: minLimitBytes, OnFailure: OnFailureIgnore})
	recorded, failed := r.open(v5), r.open(v5)
	failed.send(stdout, strings.Repeat("x", minLimitBytes))
	never, err := r.request(v5, offering("v6.channel.k8s.io"))
	must(t, err)
	r.maintain()
	must(t, errors.Join(failed.ctx.Err(), never.ctx.Err()))
	r.Configure(Config{Directory: r.path()})
	r.maintain()
	failed.wantEnded("maxSessionBytes")
	never.wantEnded("is not known")
	must(t, recorded.ctx.Err())
}

func TestTheDirectoryGoesAndComesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		r.start()
		r.run("before")
		c := r.open(v5)
		must(t, os.RemoveAll(r.path()))
		time.Sleep(time.Second)
		c.wantEnded("its file was removed")
		equal(t, c.Close(Outcome{}).Chain, "")
		r.wantRefusal("the directory for recordings is gone")
		wantError(t, r.State().Err, r.path())

		must(t, os.Mkdir(r.path(), 0o700))
		time.Sleep(time.Second)
		must(t, r.State().Err)
		r.run("after")
		r.wantProblems("the entries 1 to 3 are missing", "id-002.cast is missing: dev/ann in shop/web-0 of prod, 2000-01-01")
		equal(t, []int{r.logs.FilterMessage("cannot record exec sessions").Len(), r.logs.FilterMessage("exec sessions can be recorded again").Len()}, []int{1, 1})
	})
}

func TestADirectoryThatCannotBeUsed(t *testing.T) {
	first := newRig(t, Config{})
	first.run("")
	second := newRig(t, first.config)
	second.begun = 1
	second.wantRefusal("another process records in the same directory")
	first.Close()
	second.run("")
	equal(t, second.wantProblems().Checked, 2)

	newRig(t, Config{Directory: first.path("id-001.cast", "below")}).wantRefusal("kuberelay cannot write its file: not a directory")
}

func TestAReloadChangesTheDirectoryOfNewShells(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		r.start()
		before, old := r.config, r.open(v5)
		r.config = Config{Directory: filepath.Join(t.TempDir(), "other"), Input: true}
		r.Configure(r.config)
		time.Sleep(time.Second)
		equal(t, r.run("new").Input, true)
		old.send(stdin, "not recorded")
		old.send(stdout, "old")
		old.Close(Outcome{})
		old.wantEvents("o old")
		equal(t, r.listed(Filter{}), []string{"id-002"})

		time.Sleep(time.Second)
		successor := newRig(t, before)
		successor.begun = 2
		successor.run("the first directory is free")
		equal(t, successor.wantProblems().Checked, 2)
	})
}

func TestShellsDoNotWaitForeverForADiskThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		c := r.open(v5)
		for range writers {
			<-r.diskForIndex
		}
		c.send(stdout, "goes on while others wait for the index")
		for range writers {
			<-r.disk
		}
		wantError(t, c.fromServer(v5.frame(stdout, "x")), "does not respond")
		r.wantRefusal("the disk for recordings does not respond")
		wantError(t, r.State().Err, "does not respond")
		time.AfterFunc(time.Minute, func() { r.diskForIndex.give(new(events)) })
		equal(t, c.Close(Outcome{}).Failure, errSlowDisk.Error())
		r.wantProblems()
	})
}

func TestManyShellsAtOnceWhileOldOnesAreRemoved(t *testing.T) {
	r := newRig(t, Config{Input: true, MaxTotalBytes: 400 << 10})
	for range 3 {
		var shells sync.WaitGroup
		for range 2 * writers {
			c := r.open(v5)
			shells.Go(func() {
				var directions sync.WaitGroup
				for _, on := range []channel{stdin, stdout} {
					directions.Go(func() {
						for range 20 {
							if err := c.pass(on, v5.frame(on, strings.Repeat("x", 200))); err != nil {
								t.Error(err)
							}
						}
					})
				}
				directions.Wait()
				c.Close(Outcome{})
			})
		}
		r.maintain()
		report, err := r.Verify(t.Context())
		shells.Wait()
		must(t, err)
		wantProblems(t, report)
	}
	all, err := List(r.path(), Filter{})
	must(t, err)
	var bytes int64
	for _, s := range all {
		content, err := os.ReadFile(r.path(s.File()))
		must(t, err)
		eventsOf(t, string(content)) // in the order of their times
		bytes += int64(len(content))
	}
	if state := r.State(); state.Bytes != bytes || bytes > state.MaxBytes || len(all) == 6*writers {
		t.Errorf("%d recordings have %d bytes: %+v", len(all), bytes, state)
	}
}

func TestMetrics(t *testing.T) {
	r := newRig(t, Config{MaxTotalBytes: 1 << 20})
	r.run("")
	r.open(v5)
	must(t, testutil.CollectAndCompare(r, strings.NewReader(`
# HELP kuberelay_recordings_total Exec sessions that required recording, by result.
# TYPE kuberelay_recordings_total counter
kuberelay_recordings_total{result="complete"} 1
kuberelay_recordings_total{result="failed"} 0
kuberelay_recordings_total{result="malformed"} 0
kuberelay_recordings_total{result="refused"} 0
# HELP kuberelay_recordings_active Exec sessions that are being recorded.
# TYPE kuberelay_recordings_active gauge
kuberelay_recordings_active 1
# HELP kuberelay_recording_writable 1 while exec sessions can be recorded, else 0.
# TYPE kuberelay_recording_writable gauge
kuberelay_recording_writable 1
`), "kuberelay_recordings_total", "kuberelay_recordings_active", "kuberelay_recording_writable"))
	r.Configure(Config{})
	equal(t, testutil.CollectAndCount(r), results+removals)
}

func TestWithIgnoreAClientCannotDeclineItsRecord(t *testing.T) {
	r := newRig(t, Config{OnFailure: OnFailureIgnore})
	r.wantRefusal("its request has a body", func(r *Request) { r.HTTP.ContentLength = 1 })
	c, err := r.request(v5, offering("unknown,")) // the API server chooses the protocol without a name
	must(t, err)
	equal(t, c.Close(Outcome{}).Recorded, true)
}

func TestARevocationNamesTheShellsThatItEnds(t *testing.T) {
	r := newRig(t, Config{})
	ends := map[string]context.CancelCauseFunc{}
	for _, pod := range []string{"before", "revoked", "left", "stays"} {
		ctx, end := context.WithCancelCause(t.Context())
		ends[pod] = end
		defer r.open(v5, func(r *Request) { r.Pod, r.HTTP = pod, r.HTTP.WithContext(ctx) }).Close(Outcome{})
	}
	revoked := &flight.EndedError{Reason: flight.CloseRevoked}
	ends["before"](revoked)
	ended := r.RevokedBy(func() { ends["revoked"](revoked); ends["left"](nil) })
	if len(ended) != 1 || ended[0].Pod != "revoked" {
		t.Errorf("ended: %+v", ended)
	}
}

func TestAnAttachHasNoExitCode(t *testing.T) {
	for subresource, want := range map[string]bool{"exec": true, "attach": false} {
		session := Session{Subresource: subresource}
		(&cast{status: []byte(`{"status":"Success"}`)}).finish(new(events), &session)
		equal(t, session.ExitCode != nil, want)
	}
}
