package stream

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// read passes an answer through a stream in pieces of any size, as the data path
// does: what has to wait stays in front of what is read next.
func read(r *rand.Rand, pass func([]byte, bool) ([]byte, int, error), answer []byte, size int, over bool) (client []byte, err error) {
	buf := make([]byte, size)
	held := 0
	for len(answer) > 0 {
		n := copy(buf[held:held+1+r.IntN(size-held)], answer)
		answer = answer[n:]
		n += held
		send, rest, err := pass(buf[:n], n == size)
		client = append(client, send...)
		if err != nil {
			return client, err
		}
		held = copy(buf, buf[n-rest:n])
	}
	if over && held > 0 {
		send, _, err := pass(buf[:held], true)
		return append(client, send...), err
	}
	return client, nil
}

// decode reads what a client got, with the decoders that clients have.
func decode(t *testing.T, e encoder, data []byte) (events []change, frames [][]byte) {
	t.Helper()
	if e.contentType == "application/json" {
		d := json.NewDecoder(bytes.NewReader(data))
		for {
			start := d.InputOffset()
			var event struct {
				Type   string
				Object struct {
					Metadata struct{ Name, ResourceVersion string }
					Rows     []struct{ Cells []string }
				}
			}
			err := d.Decode(&event)
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
				return events, frames
			}
			if err != nil {
				t.Fatalf("the client cannot read its events: %v\n%s", err, data)
			}
			c := change{kind: event.Type, name: event.Object.Metadata.Name}
			c.version, _ = strconv.Atoi(event.Object.Metadata.ResourceVersion)
			if len(event.Object.Rows) > 0 {
				c.name = event.Object.Rows[0].Cells[0]
			}
			events = append(events, c)
			frames = append(frames, bytes.TrimSpace(data[start:d.InputOffset()]))
		}
	}
	f := protobuf.LengthDelimitedFramer.NewFrameReader(io.NopCloser(bytes.NewReader(data)))
	buf := make([]byte, 1<<20)
	for {
		n, err := f.Read(buf)
		if err != nil {
			return events, frames
		}
		var event metav1.WatchEvent
		if err := event.Unmarshal(buf[:n]); err != nil {
			t.Fatalf("the client cannot read its events: %v", err)
		}
		c := change{kind: event.Type}
		if event.Type != "ERROR" {
			object, err := decodeObject(event.Object.Raw)
			if err != nil {
				t.Fatalf("the client cannot read an object: %v", err)
			}
			c.name = object.Name
			c.version, _ = strconv.Atoi(object.ResourceVersion)
		}
		events = append(events, c)
		frames = append(frames, bytes.Clone(buf[:n]))
	}
}

// The truth is the cluster's history. A client gets a part of it without a gap,
// whatever is lost where, and however its bytes are cut into reads.
func TestAWatchHasEveryEventOnceAndInOrderWhereverItsServersAreLost(t *testing.T) {
	watches := testenv.Size(40, 200)
	for name, e := range encoders {
		t.Run(name, func(t *testing.T) {
			whole, resumes := 0, 0
			for seed := range uint64(watches) {
				n, all := followOnce(t, seed, e)
				resumes += n
				if all {
					whole++
				}
			}
			if whole < watches/2 || resumes < watches/2 {
				t.Errorf("%d watches of %d got all events, after %d resumes: too few to prove anything", whole, watches, resumes)
			}
		})
	}
}

// followOnce runs one watch. It returns how often it went on at another server,
// and whether the client got all events.
func followOnce(t *testing.T, seed uint64, e encoder) (resumes int, all bool) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 0))
	c := newCluster(r, e)
	query := "watch=true&labelSelector=a%3Db"
	from := c.history[0].version
	initial := false
	switch r.IntN(6) {
	case 0:
		initial = true
	case 1:
		query, initial = query+"&resourceVersion=0", true
	case 2:
		query, initial = query+"&sendInitialEvents=true&resourceVersionMatch=NotOlderThan", true
	default:
		query += "&resourceVersion=" + strconv.Itoa(from)
	}
	asked := r.IntN(2) == 0
	if asked {
		query += "&allowWatchBookmarks=1"
	}
	watchList := asked && strings.Contains(query, "sendInitialEvents")
	now := time.Unix(0, 0)
	w := NewWatch(query, "application/json", now)

	var got []byte
	var want []change // what a client gets if nothing is lost
	mayEnd := c.oldest > 0
	for {
		next, ok := w.Query(now)
		if !ok {
			break
		}
		known := c.history[r.IntN(len(c.history))].version
		events := c.answer(t, r, next, known)
		if resumes == 0 || watchList && len(got) == 0 {
			want = visible(events)
		}
		answer := c.frames(t, events)
		lost := r.IntN(4) > 0
		if lost {
			answer = answer[:r.IntN(len(answer)+1)]
		}
		if !w.Answer(e.contentType, "") {
			t.Fatalf("seed %d: an answer of the same type is refused", seed)
		}
		sent, err := read(r, w.Pass, answer, 2048+r.IntN(2048), !lost)
		got = append(got, sent...)
		if errors.Is(err, ErrRefused) {
			got = append(got, w.Refusal()...)
			break
		}
		if err != nil {
			if bytes.Contains(answer, columnsMember) && !w.Whole() {
				mayEnd = true // of half a Table, which has other columns now
				break
			}
			t.Fatalf("seed %d: %v", seed, err)
		}
		if !lost {
			all = true
			break
		}
		mayEnd = mayEnd || initial && !w.live && (len(got) > 0 || !watchList) // nobody knows how much was missing
		resumes++
	}

	events, frames := decode(t, e, got)
	if !all && !mayEnd {
		t.Errorf("seed %d: the watch ended", seed)
	}
	if !asked && slices.ContainsFunc(events, func(c change) bool { return c.kind == "BOOKMARK" }) {
		t.Errorf("seed %d: a bookmark that the client did not ask for", seed)
	}
	if i := slices.IndexFunc(events, func(c change) bool { return c.kind == "ERROR" }); i >= 0 {
		if i != len(events)-1 {
			t.Errorf("seed %d: events after an error", seed)
		}
		events, all = events[:i], false
	}
	checkFrames(t, seed, e, want, events, frames)
	events = visible(events)
	if len(events) > len(want) || all && len(events) < len(want) {
		t.Errorf("seed %d: %d events, want %d: %v, want %v", seed, len(events), len(want), events, want)
		return resumes, all
	}
	plain := slices.Clone(want[:len(events)])
	for i := range plain {
		plain[i].size = 0
	}
	if diff := cmp.Diff(plain, events, cmp.AllowUnexported(change{}), cmp.Comparer(slices.Equal[[]change])); diff != "" {
		t.Errorf("seed %d: (-want +got)\n%s", seed, diff)
	}
	return resumes, all
}

// checkFrames compares each event's bytes with those that its API server made.
func checkFrames(t *testing.T, seed uint64, e encoder, want, events []change, frames [][]byte) {
	t.Helper()
	for i, event := range events {
		for _, c := range want {
			if c.version == event.version && c.kind == event.kind {
				event.size = c.size
			}
		}
		first, later := e.encode(t, event, true), e.encode(t, event, false)
		if !bytes.Contains(first, frames[i]) && (i == 0 || !bytes.Contains(later, frames[i])) {
			t.Fatalf("seed %d: event %d is not as its API server sent it:\n%s\nwant\n%s", seed, i, frames[i], first)
		}
	}
}

func TestTheQueryForTheNextServer(t *testing.T) {
	event := func(kind string, version int) change { return change{kind: kind, name: "a", version: version} }
	for _, tc := range []struct {
		name, query string
		events      []change
		after       time.Duration
		want        string // "" if the watch ends
	}{
		{
			name: "goes on from the last event", query: "watch=true&resourceVersion=5&fieldSelector=metadata.name%3Da",
			events: []change{event("ADDED", 7)}, want: "watch=true&fieldSelector=metadata.name%3Da&allowWatchBookmarks=true&resourceVersion=7",
		},
		{
			name: "goes on from a bookmark", query: "watch=true&resourceVersion=5",
			events: []change{event("BOOKMARK", 9)}, want: "watch=true&allowWatchBookmarks=true&resourceVersion=9",
		},
		{
			name: "goes on from where the client began, before the first event", query: "resourceVersion=5&watch=1",
			want: "watch=1&allowWatchBookmarks=true&resourceVersion=5",
		},
		{
			name: "asks for the time that is left, rounded up", query: "watch=true&resourceVersion=5&timeoutSeconds=300", after: 100*time.Second + 1,
			want: "watch=true&allowWatchBookmarks=true&timeoutSeconds=200&resourceVersion=5",
		},
		{name: "ends with its time", query: "watch=true&resourceVersion=5&timeoutSeconds=300", after: 300 * time.Second},
		{
			name: "goes on after any time, if the client asked for none", query: "watch=true&resourceVersion=5", after: 40 * time.Minute,
			want: "watch=true&allowWatchBookmarks=true&resourceVersion=5",
		},
		{name: "ends after an error", query: "watch=true&resourceVersion=5", events: []change{event("ERROR", 0)}},
		{
			name:  "begins a watch-list again before its first event",
			query: "watch=true&sendInitialEvents=true&allowWatchBookmarks=true&timeoutSeconds=60", after: time.Second,
			want: "watch=true&sendInitialEvents=true&allowWatchBookmarks=true&timeoutSeconds=59",
		},
		{name: "ends without a version, although the client has no event", query: "watch=true"},
		{name: "ends from any version, although the client has no event", query: "watch=true&resourceVersion=0&allowWatchBookmarks=true"},
		{name: "ends if no bookmark would show where the watch begins", query: "watch=true&sendInitialEvents=true"},
		{
			name: "goes on from the bookmark of an empty collection", query: "watch=true",
			events: []change{event("BOOKMARK", 9)}, want: "watch=true&allowWatchBookmarks=true&resourceVersion=9",
		},
		{name: "ends within an initial state, which has no order", query: "watch=true", events: []change{event("ADDED", 7)}},
		{
			name: "goes on once an event shows that the initial state is over", query: "watch=true", events: []change{event("ADDED", 7), event("DELETED", 8)},
			want: "watch=true&allowWatchBookmarks=true&resourceVersion=8",
		},
		{
			name:  "leaves out what belongs to an initial state",
			query: "watch=true&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&resourceVersion=5&allowWatchBookmarks=true", events: []change{event("ADDED", 7), event("BOOKMARK", 8)},
			want: "watch=true&allowWatchBookmarks=true&resourceVersion=8",
		},
		{name: "ends if nobody knows where the watch began", query: "watch=true&sendInitialEvents=false&resourceVersionMatch=NotOlderThan"},
		{name: "ends if versions do not rise", query: "watch=true&resourceVersion=5", events: []change{event("ADDED", 7), event("ADDED", 6)}},
		{name: "ends if an object has no version", query: "watch=true&resourceVersion=5", events: []change{event("ADDED", 0)}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			now := time.Unix(0, 0)
			w := NewWatch(tc.query, "", now)
			first, ok := w.Query(now)
			if want := strings.Replace(rewrite(tc.query, []string{"allowWatchBookmarks"}), "?", "", 1) + "&allowWatchBookmarks=true"; !ok || first != want {
				t.Errorf("the first server is asked %q, want %q", first, want)
			}
			w.Answer("application/json", "")
			for _, e := range tc.events {
				if _, _, err := w.Pass(typedJSON(t, e, false), false); err != nil {
					t.Fatal(err)
				}
			}
			got, ok := w.Query(now.Add(tc.after))
			if got != tc.want || ok != (tc.want != "") {
				t.Errorf("the next server is asked %q, %t, want %q", got, ok, tc.want)
			}
		})
	}
}
