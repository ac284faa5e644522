package operator

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestMain(m *testing.M) { os.Exit(testenv.Isolate(m).Run()) }

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestLoginUID(t *testing.T) {
	file := filepath.Join(t.TempDir(), "loginuid")
	for text, want := range map[string]int64{"1001": 1001, "0": 0, "4294967295": -1, "": -1} {
		write(t, file, text)
		got := int64(-1)
		if uid := readLoginUID(file); uid != nil {
			got = int64(*uid)
		}
		if got != want {
			t.Errorf("%q: %d, want %d", text, got, want)
		}
	}
	if readLoginUID(file+"x") != nil {
		t.Error("there is no file")
	}
}

func TestAContextCarriesTheOperator(t *testing.T) {
	who := Current().At("first")
	if got := FromContext(NewContext(t.Context(), who)); got != who || got.Host != "first" {
		t.Errorf("got %+v, want %+v", got, who)
	}
	if got := FromContext(t.Context()); got != (Identity{}) {
		t.Errorf("without one: %+v", got)
	}
}

func TestEditsNameOnlyThoseWhoWroteTheContent(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config.yaml")
	write(t, file, "")
	note := func(before, after string) {
		t.Helper()
		if err := NoteEdit(file, before, after, Identity{Host: after}); err != nil {
			t.Fatal(err)
		}
	}
	want := func(why, hash string, n int) {
		t.Helper()
		if got := Edits(file, "", hash); len(got) != n || n > 0 && got[n-1].Host != hash {
			t.Errorf("%s: %+v, want %d edits", why, got, n)
		}
	}
	want("no command has run", "a", 0)
	note("", "a")
	note("a", "b")
	want("two commands", "b", 2)
	want("an edit by hand", "c", 0)
	note("c", "0")
	want("a command after that", "0", 2)
	for i := range maxEdits {
		note(strconv.Itoa(i), strconv.Itoa(i+1))
	}
	last := strconv.Itoa(maxEdits)
	want("many commands", last, maxEdits)
	if err := os.Chtimes(file, time.Time{}, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	want("the same content, restored later", last, 0)
}

func TestOnlyOneWhoMadeAllEditsIsTheirAuthor(t *testing.T) {
	by := func(uid uint32) Edit { return Edit{UID: &uid} }
	caller := by(0).Identity
	for name, tc := range map[string]struct {
		edits []Edit
		want  Identity
	}{
		"no edit":                {nil, caller},
		"an edit without a name": {[]Edit{{}}, caller},
		"one administrator":      {[]Edit{by(1), by(1)}, by(1).Identity},
		"two administrators":     {[]Edit{by(1), by(2)}, Identity{}},
		"an edit by hand before": {[]Edit{{}, by(1)}, Identity{}},
	} {
		if diff := cmp.Diff(tc.want, Author(tc.edits, caller)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
