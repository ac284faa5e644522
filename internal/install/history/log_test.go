package history

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// logOf returns the log of a file that had the content of the first letter when the record began, and then that of each
// further one. A dash is an absent file.
func logOf(contents string) Log {
	l := Log{}.As(strings.Trim(contents[:1], "-"))
	for _, c := range contents[1:] {
		l = l.With(strings.Trim(string(c), "-"))
	}
	return l
}

func contentsOf(l Log) (contents string) {
	for _, v := range l {
		contents += v.Hash
	}
	return contents
}

func TestWhichVersionsASenderHasHad(t *testing.T) {
	for name, c := range map[string]struct {
		sender, receiver Log
		want             bool
	}{
		"the receiver has no such file":               {logOf("ab"), nil, true},
		"the receiver's record has just begun":        {logOf("ab"), logOf("x"), true},
		"the receiver was off":                        {logOf("abcd"), logOf("ab"), true},
		"the sender rolls its change back":            {logOf("aba"), logOf("ab"), true},
		"the receiver has undone its edit":            {logOf("abc"), logOf("abxb"), true},
		"a tool has given both the same":              {logOf("abxyz"), logOf("aby"), true},
		"the receiver has other paths in its file":    {logOf("abc"), logOf("ab").As("B"), true},
		"the sender has deleted the file":             {logOf("-a-"), logOf("-a"), true},
		"the receiver was edited":                     {logOf("abc"), logOf("abx"), false},
		"the receiver has removed the latest user":    {logOf("abc"), logOf("aba"), false},
		"the receiver has created the file":           {nil, logOf("-x"), false},
		"the receiver has deleted the file":           {logOf("-a"), logOf("-a-"), false},
		"the sender has missed a change":              {logOf("ax"), logOf("ab"), false},
		"the sender has forgotten that early version": {logOf("abcd")[2:], logOf("ab"), false},
	} {
		if got := c.sender.Includes(c.receiver); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestAReceiverRemembersItsOwnVersions(t *testing.T) {
	for _, c := range []struct{ receiver, sender, want string }{
		{"ab", "abc", "abc"},
		{"x", "ab", "ab"},
		{"aba", "a", "aba"},
		{"aba", "aza", "azbaa"},
		{"abx", "ab", "ab"}, // x was damaged, or had expired
	} {
		if got := contentsOf(logOf(c.receiver).Merge(logOf(c.sender))); got != c.want {
			t.Errorf("%s and %s: %s, want %s", c.receiver, c.sender, got, c.want)
		}
	}
	if withUser := logOf("ab"); withUser.Includes(logOf("aba").Merge(logOf("aza"))) {
		t.Error("a host that has missed a removal can undo it")
	}
}

func TestAllFirstVersionsAreUnrelated(t *testing.T) {
	if logOf("ab").IsRelatedTo(logOf("ac")) || logOf("ab").IsRelatedTo(nil) || !logOf("abc").IsRelatedTo(logOf("abd")) {
		t.Error("only logs with a later version in common are related")
	}
}

func TestTheRecordHasABound(t *testing.T) {
	const files = 100
	hash := func(n int) string { return fmt.Sprintf("%064d", n) }
	r := Record{Versions: (*Versions)(nil).Clone()}
	grow := func(from, to int) (size int) {
		for n := from; n < to; n++ {
			r.History = r.History.with(hash(n))
			name := fmt.Sprintf("present-%02d", n%files)
			r.Versions.Files[name] = r.Versions.Files[name].With(hash(n))
			r.Versions.Files[fmt.Sprintf("deleted-%05d", n)] = Log{}.With(hash(n)).With(Absent)
			r.Versions.Hosts[fmt.Sprintf("removed-%05d", n)] = Log{}.With(hash(n)).With(Absent)
		}
		return len(r.Encode())
	}
	first := grow(0, maxUpdates)
	second := grow(maxUpdates, 2*maxUpdates)
	saved, err := decode(r.Encode())
	if err != nil || second > first+first/4 || second > 3<<20 || len(saved.History) != maxUpdates {
		t.Fatalf("%d bytes, and then %d, with %d updates: %v", first, second, len(saved.History), err)
	}
	for n := range files {
		if name := fmt.Sprintf("present-%02d", n); saved.Versions.Files[name].Last() != r.Versions.Files[name].Last() {
			t.Errorf("the present version of %s is forgotten", name)
		}
	}
}

func TestTheHashOfAMissingFileIsNotThatOfAnEmptyOne(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if got := HashOfFile(path); got != Absent {
		t.Errorf("missing: %q", got)
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := HashOfFile(path); got != "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855" {
		t.Errorf("empty: %q", got)
	}
}
