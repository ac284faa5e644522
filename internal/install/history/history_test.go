package history

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// stateOf returns the state of a host that has sent a version of the files for each letter, and now has the files of
// the digest.
func stateOf(sent, digest string) State {
	var h History
	for _, version := range sent {
		h = State{Digest: string(version), History: h}.Next()
	}
	return State{Digest: digest, History: h}
}

// partly returns s after it has taken only some of the last update of a sender.
func partly(s State, sent string) State {
	s.Partial = stateOf(sent, "").History.Last()
	return s
}

func TestWhichSenderIsRefused(t *testing.T) {
	for name, c := range map[string]struct {
		sender, receiver State
		undoes, diverges bool
	}{
		"the receiver has no history":            {stateOf("", "a"), stateOf("", "b"), false, false},
		"the receiver was off":                   {stateOf("abc", "d"), stateOf("a", "a"), false, false},
		"the receiver was edited by hand":        {stateOf("ab", "b"), stateOf("ab", "x"), false, false},
		"the receiver has lost a file":           {stateOf("ab", "b"), stateOf("ab", ""), false, false},
		"the sender rolls its own change back":   {stateOf("ab", "a"), stateOf("ab", "b"), false, false},
		"the backup is from just before":         {stateOf("a", "b"), stateOf("ab", "x"), false, false},
		"a tool has given both the same files":   {stateOf("a", "x"), stateOf("abc", "x"), false, false},
		"the backup is older":                    {stateOf("a", "a"), stateOf("ab", "b"), true, false},
		"the backup is older, and was changed":   {stateOf("a", "c"), stateOf("ab", "b"), true, false},
		"the sender has missed a rollback":       {stateOf("ab", "b"), stateOf("aba", "a"), true, false},
		"the sender has no history":              {stateOf("", "c"), stateOf("ab", "b"), true, false},
		"the sender lacks a partial update":      {stateOf("a", "a"), partly(stateOf("a", "x"), "ab"), true, false},
		"the sender has the partial update":      {stateOf("ab", "c"), partly(stateOf("a", "x"), "ab"), false, false},
		"the sender has only part of an update":  {partly(stateOf("a", "x"), "ab"), stateOf("ab", "b"), true, false},
		"each has sent what the other never had": {stateOf("ac", "c"), stateOf("ab", "b"), true, true},
	} {
		if undoes, diverges := c.sender.WouldUndo(c.receiver), c.sender.DivergesFrom(c.receiver.Position); undoes != c.undoes || diverges != c.diverges {
			t.Errorf("%s: undoes %t, and diverges %t", name, undoes, diverges)
		}
	}
}

func TestUnchangedFilesAddNoUpdate(t *testing.T) {
	s := stateOf("aab", "b")
	if len(s.History) != 2 || len(s.Merge([]State{{}, stateOf("a", "")})) != 2 {
		t.Errorf("%v", s)
	}
}

func TestAForcedUpdateConcernsOnlyItsReceivers(t *testing.T) {
	notReached := stateOf("ab", "b")
	sender := State{Digest: "a", History: stateOf("a", "a").Merge([]State{notReached})}
	if !sender.WouldUndo(notReached) || !notReached.WouldUndo(sender) || !cmp.Equal(sender.Next(), sender.History) {
		t.Errorf("%v", sender)
	}
}

func TestASenderTakesTheUpdatesOfAHostWithTheSameFiles(t *testing.T) {
	sender := stateOf("a", "x")
	sender.History = sender.Merge([]State{stateOf("abc", "x"), partly(stateOf("a", "x"), "ad")})
	if sender.WouldUndo(stateOf("ab", "b")) || !sender.WouldUndo(stateOf("ad", "d")) {
		t.Errorf("%v", sender)
	}
}

func TestANewUpdateIncludesAPartialOne(t *testing.T) {
	r := Record{Position: partly(stateOf("a", "a"), "ab").Position}
	if r.WithHistory(r.History).Partial != r.Partial || r.WithHistory(stateOf("ac", "").History).Partial != (Update{}) {
		t.Error("the partial update is forgotten without a new one, or outlasts it")
	}
}

func TestWhichSenderIsAhead(t *testing.T) {
	receiver := partly(stateOf("a", ""), "abc")
	for sent, want := range map[string]bool{"a": false, "ab": false, "abc": false, "abcd": true, "abxy": false} {
		if got := stateOf(sent, "").IsAheadOf(receiver.Position); got != want {
			t.Errorf("%s: %t", sent, got)
		}
	}
}

// Never change this text: add one for each new version.
const version1 = `{
  "version": 1,
  "updates": [
    {
      "id": "7de598b3ff8a99638e1f9bf49260baa0",
      "time": "2027-01-04T12:00:00Z"
    }
  ]
}
`

// versions is version 1 with the fields that v0.15.0 lacks. Never change this text.
const versions = `{
  "version": 1,
  "updates": [],
  "partial": {
    "id": "7de598b3ff8a99638e1f9bf49260baa0",
    "time": "2027-01-04T12:00:00Z"
  },
  "versions": {
    "files": {
      "config.yaml": [
        {
          "hash": "a"
        },
        {
          "id": "a0ae5b0ea4b1f0e8",
          "hash": "b",
          "time": "2027-01-04T12:00:00Z"
        }
      ]
    },
    "hosts": {
      "bastion-2": [
        {
          "hash": "c"
        }
      ]
    }
  },
  "loaded": "2027-01-04T12:00:00.123456789Z"
}
`

func TestTheVersionsAreStored(t *testing.T) {
	r, err := decode([]byte(versions))
	if err != nil || string(r.Encode()) != versions || r.Versions.Files["config.yaml"].Last().Hash != "b" || r.LastUpdate() != "2027-01-04 12:00 UTC" {
		t.Errorf("%v: %s", err, r.Encode())
	}
	if got := Log(nil).With("a").Last().ID; got != "7de598b3ff8a99638e1f9bf49260baa0" {
		t.Errorf("hosts of different releases derive different IDs: %s", got)
	}
}

func TestRead(t *testing.T) {
	for name, c := range map[string]struct{ text, err string }{
		"version 1":             {version1, ""},
		"saved on Windows":      {"\ufeff" + strings.ReplaceAll(version1, "\n", "\r\n"), ""},
		"empty":                 {"", "unexpected end"},
		"truncated":             {version1[:40], "unexpected end"},
		"another file":          {"{}", "no version"},
		"a later version":       {`{"version": 2, "updates": 1}`, "format version 2"},
		"an ID that was edited": {strings.Replace(version1, `"id": "`, `"id": "x`, 1), "update 1 has no valid ID"},
	} {
		path := filepath.Join(t.TempDir(), File)
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		h, err := Read(filepath.Dir(path))
		switch {
		case c.err != "":
			if got := fmt.Sprint(err); h.History != nil || !strings.Contains(got, c.err) || !strings.Contains(got, path) || !strings.Contains(got, "delete it") {
				t.Errorf("%s: %v, %v", name, h, err)
			}
		case err != nil || string(h.Encode()) != version1 || len(State{Digest: "a", Position: h.Position}.Next()) != 1 || h.LastUpdate() != "2027-01-04 12:00 UTC":
			t.Errorf("%s: %v, %v", name, h, err)
		}
	}
	if h, err := Read(t.TempDir()); h.History != nil || err != nil {
		t.Errorf("a missing file: %v, %v", h, err)
	}
}

func TestTheReplyIsFoundAmongALoginsOutput(t *testing.T) {
	want := Reply{Host: "b", State: stateOf("ab", "c")}
	output := "Welcome\n" + replyPrefix + "{\n" + replyPrefix + `{"updates":[{"id":"x"}]}` + "\n$ " + string(want.Encode()) + "Bye\n"
	if got, found := FindReply([]byte(output)); !found || !cmp.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if _, found := FindReply([]byte(Question)); found {
		t.Error("the question counts as a reply")
	}
}

func TestWhatIsKeptIsFoundAmongALoginsOutput(t *testing.T) {
	want := Kept{Files: []string{"/etc/a\nb"}, Clients: []string{"bob"}}
	if got, found := FindKept([]byte("Welcome\n" + keptPrefix + "{}\n" + string(want.Encode()))); !found || !cmp.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func FuzzFindReply(f *testing.F) {
	f.Add(Reply{Host: "b", State: stateOf("ab", "c")}.Encode())
	f.Fuzz(func(t *testing.T, output []byte) {
		r, _ := FindReply(output)
		merged := stateOf("a", "b").Merge([]State{r.State})
		if saved, err := decode(Record{History: merged}.Encode()); err != nil || len(saved.History) != len(merged) {
			t.Errorf("a reply has made the history unreadable: %v", err)
		}
	})
}
