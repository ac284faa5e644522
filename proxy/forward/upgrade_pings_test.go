package forward

import (
	"bytes"
	"io"
	"sync"
	"testing"
	"testing/synctest"
)

func TestPingsGetALocalPongOnlyWhileTheClientIsBusy(t *testing.T) {
	t.Parallel()
	const spdyData = "\x00\x00\x00\x01\x00\x00\x00\x02hi"
	for name, tc := range map[string]struct {
		webSocket               bool
		ping, pong, other, data string
	}{
		"WebSocket": {true, "\x89\x82\x01\x01\x01\x01`c", "\x8a\x02ab", "\x82\x81\x00\x00\x00\x00\x89", "\x82\x02hi"},
		"SPDY": {false, spdyPing + "\x00\x00\x00\x01", spdyPing + "\x00\x00\x00\x01",
			spdyPing + "\x00\x00\x00\x02" + spdyData, spdyData},
	} {
		for _, step := range []int{1, 100} {
			synctest.Test(t, func(t *testing.T) {
				var server bytes.Buffer
				client, pipe := io.Pipe()
				toServer, toClient := interceptPings(tc.webSocket, &server, pipe)
				send := func(text string) {
					for ; text != ""; text = text[min(step, len(text)):] {
						io.WriteString(toServer, text[:min(step, len(text))])
					}
				}
				send(tc.ping)
				go func() {
					io.WriteString(toClient, tc.data[:3])
					io.WriteString(toClient, tc.data[3:]+tc.data)
					pipe.Close()
				}()
				synctest.Wait()
				send(tc.other + tc.ping + tc.other)
				got, _ := io.ReadAll(client)
				send(tc.ping)
				if want := tc.data + tc.pong + tc.data; string(got) != want {
					t.Errorf("%s: the client got %q, want %q", name, got, want)
				}
				if want := tc.ping + tc.other + tc.other + tc.ping; server.String() != want {
					t.Errorf("%s: the server got %q, want %q", name, &server, want)
				}
			})
		}
	}
}

func TestAPingBetweenTwoLargeWritesWaitsForTheNextOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const ping = spdyPing + "\x00\x00\x00\x01"
		data := "\x00\x00\x00\x01\x00\x00\x10\x00" + string(make([]byte, 0x1000))
		var server, client bytes.Buffer
		toServer, toClient := interceptPings(false, &server, &client)
		io.WriteString(toClient, data)
		var sending sync.WaitGroup
		sending.Go(func() { io.WriteString(toServer, ping) })
		synctest.Wait()
		io.WriteString(toClient, data)
		sending.Wait()
		if client.String() != data+ping+data || server.Len() > 0 {
			t.Errorf("the client got %d bytes, and the server %q", client.Len(), &server)
		}
		io.WriteString(toClient, data)
		if io.WriteString(toServer, ping); server.String() != ping {
			t.Errorf("after the last write, the server got %q, want the ping", &server)
		}
	})
}
