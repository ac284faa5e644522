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
		h = State{string(version), h}.Next()
	}
	return State{digest, h}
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
		"each has sent what the other never had": {stateOf("ac", "c"), stateOf("ab", "b"), true, true},
	} {
		if undoes, diverges := c.sender.WouldUndo(c.receiver), c.sender.DivergesFrom(c.receiver); undoes != c.undoes || diverges != c.diverges {
			t.Errorf("%s: undoes %t, and diverges %t", name, undoes, diverges)
		}
	}
}

func TestUnchangedFilesAddNoUpdate(t *testing.T) {
	s := stateOf("aab", "b")
	if len(s.History) != 2 || len(s.Merge([]History{nil, stateOf("a", "").History})) != 2 {
		t.Errorf("%v", s)
	}
}

func TestTheHostsThatWereOverwrittenCannotUndoIt(t *testing.T) {
	loser := stateOf("ab", "b")
	winner := State{"a", stateOf("a", "a").Merge([]History{loser.History, loser.History})}
	if winner.WouldUndo(loser) || !loser.WouldUndo(winner) || len(winner.Next()) != 3 {
		t.Errorf("%v", winner)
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
			if got := fmt.Sprint(err); h != nil || !strings.Contains(got, c.err) || !strings.Contains(got, path) || !strings.Contains(got, "delete it") {
				t.Errorf("%s: %v, %v", name, h, err)
			}
		case err != nil || string(h.Encode()) != version1 || len(State{"a", h}.Next()) != 1 || h.LastUpdate() != "2027-01-04 12:00 UTC":
			t.Errorf("%s: %v, %v", name, h, err)
		}
	}
	if h, err := Read(t.TempDir()); h != nil || err != nil {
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

func FuzzFindReply(f *testing.F) {
	f.Add(Reply{Host: "b", State: stateOf("ab", "c")}.Encode())
	f.Fuzz(func(t *testing.T, output []byte) {
		r, _ := FindReply(output)
		merged := stateOf("a", "b").Merge([]History{r.History})
		if saved, err := decode(merged.Encode()); err != nil || len(saved) != len(merged) {
			t.Errorf("a reply has made the history unreadable: %v", err)
		}
	})
}
