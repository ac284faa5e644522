package h2server

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/testing/h2wire"
)

func TestAnAbortedAnswerIsResetAlone(t *testing.T) {
	connected(t, func(_ *testing.T, f *fixture) {
		held := f.get("/hold")
		f.want(f.get("/abort"), "200", "half", "INTERNAL_ERROR")
		f.want(f.get("/hint"), "103 200", "", h2wire.Ended)
		synctest.Sleep(time.Hour)
		close(f.release)
		f.want(held, "200", "", h2wire.Ended)
		f.serves()
	})
}

func TestARequestLooksAsInHTTP1(t *testing.T) {
	connected(t, func(_ *testing.T, f *fixture) {
		id := f.Ask(":path", "/describe", ":scheme", "http", "host", "LOCALHOST", "a", " b\t", "content-length", "0")
		f.want(id, "200", "secure map[A:[b] Content-Length:[0]] true", h2wire.Ended)
	})
}

func TestEqualLengthsCountAsOne(t *testing.T) {
	connected(t, func(_ *testing.T, f *fixture) {
		id := f.Ask(":path", "/describe", "content-length", "0", "content-length", "0")
		f.want(id, "200", "secure map[Content-Length:[0]] true", h2wire.Ended)
	})
}

func TestARequestMayImpersonateAThousandGroups(t *testing.T) {
	connected(t, func(_ *testing.T, f *fixture) {
		f.want(f.Ask(slices.Repeat([]string{"impersonate-group", "staff"}, 1000)...), "200", "", h2wire.Ended)
	})
}

func TestMalformedRequestsReachNoHandler(t *testing.T) {
	for _, fields := range [][]string{
		{":method", "GET /x"}, {":path", "/?a b"}, {":path", "https://other/"}, {":authority", "a b"}, {":authority", ""},
		{"host", "other"}, {"content-length", "+0"}, {"content-length", "5"}, {"content-length", "0", "content-length", "5"},
	} {
		connected(t, func(t *testing.T, f *fixture) {
			if got := f.Answer(f.Ask(fields...)); got.Status != "400" && got.End != "PROTOCOL_ERROR" || f.requests.Load() != 0 {
				t.Errorf("%q: %+v", fields, got)
			}
		})
	}
}

func TestAWriteDeadlineResetsAStreamThatIsNotRead(t *testing.T) {
	connected(t, func(_ *testing.T, f *fixture) {
		f.want(f.get("/endless"), "200", "", "INTERNAL_ERROR")
		synctest.Sleep(time.Minute)
		f.serves()
	}, noWindow)
}

func TestAWriteDeadlineClosesAConnectionThatIsNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := accept(t, 4)
		// With the default windows, flow control can stop the response before the connection is full.
		const window = 1 << 30
		f.Client = h2wire.New(f.wire, http2.Setting{ID: http2.SettingInitialWindowSize, Val: window})
		_ = f.WriteWindowUpdate(0, window)
		f.get("/endless")
		f.wantEnd(errNotReading, time.Second+resetTime)
	})
}

func TestRefusalsThatAreNotReadAreReset(t *testing.T) {
	connected(t, func(_ *testing.T, f *fixture) {
		f.serves()
		f.want(f.get("/refuse"), "401", "", "INTERNAL_ERROR")
		f.want(f.Ask("upgrade", "websocket"), "400", "", "INTERNAL_ERROR")
	}, noWindow)
}

func TestARefusedUploadHasAMomentToStop(t *testing.T) {
	connected(t, func(t *testing.T, f *fixture) {
		f.serves()
		began, id := time.Now(), f.Begin(":path", "/refuse")
		f.Until(func() bool { return f.Of(id).Body != "" })
		_ = f.WriteData(id, true, nil)
		f.want(id, "401", "who?", h2wire.Ended)
		f.want(f.Begin(":path", "/refuse"), "401", "who?", h2wire.Ended)
		if took := time.Since(began); took != replyTime {
			t.Errorf("one that stops and one that does not took %v", took)
		}
	})
}
