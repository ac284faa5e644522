package recording

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"filippo.io/age"
)

// editIndex changes the lines of the index's first file.
func (r *rig) editIndex(edit func(lines []string) []string) {
	r.t.Helper()
	days, err := indexFiles(r.path())
	must(r.t, err)
	path := r.path(indexDirectory, days[0])
	content, err := os.ReadFile(path)
	must(r.t, err)
	must(r.t, os.WriteFile(path, []byte(strings.Join(edit(slices.Collect(strings.Lines(string(content)))), "")), 0o600))
}

func auditEvent(directory, chain string) string {
	return fmt.Sprintf(`{"annotations":{%q:%q,%q:%q}}`+"\n", AnnotationDirectory, directory, AnnotationChain, chain)
}

// threeShells also returns their audit log. The clock stands, so the index has one file.
func threeShells(t *testing.T) (r *rig, auditLog string) {
	r = newRig(t, Config{})
	for range 3 {
		auditLog += "{}\n" + auditEvent(r.path(), r.run("output").Chain)
	}
	return r, auditLog
}

func TestVerifyFindsWhatWasDoneToADirectory(t *testing.T) {
	replace := func(line int, old, with string) func(*rig) {
		return func(r *rig) {
			r.editIndex(func(l []string) []string { l[line] = strings.Replace(l[line], old, with, 1); return l })
		}
	}
	drop := func(from, to int, file string) func(*rig) {
		return func(r *rig) {
			r.editIndex(func(l []string) []string { return slices.Delete(l, from, to) })
			must(r.t, os.Remove(r.path(file)))
		}
	}
	for name, c := range map[string]struct {
		do   func(*rig)
		want []string
	}{
		"nothing":          {func(*rig) {}, nil},
		"a file removed":   {func(r *rig) { must(r.t, os.Remove(r.path("id-002.cast"))) }, []string{"id-002.cast is missing"}},
		"a file cut short": {func(r *rig) { must(r.t, os.Truncate(r.path("id-003.cast"), 10)) }, []string{"id-003.cast was changed: it has 10 bytes"}},
		"a file renamed":   {func(r *rig) { must(r.t, os.Rename(r.path("id-001.cast"), r.path("\x1b.cast"))) }, []string{"id-001.cast is missing", `"\x1b.cast" is not in the index`}},
		"a directory for it": {func(r *rig) {
			must(r.t, errors.Join(os.Remove(r.path("id-001.cast")), os.Mkdir(r.path("id-001.cast"), 0o700)))
		}, []string{"not a regular file"}},
		"another person":   {replace(1, "ann", "bob"), []string{"line 3: entry 3 does not follow"}},
		"a path for an ID": {replace(2, "id-002", "../x"), []string{"line 3: is no entry", "line 4: entry 3 is missing"}},
		"a later version":  {replace(5, `"version":1`, `"version":2`), []string{"line 6: has format version 2"}},
		"the first shell":  {drop(0, 2, "id-001.cast"), []string{"the entries 1 to 2 are missing"}},
		"the second shell": {drop(2, 4, "id-002.cast"), []string{"line 3: the entries 3 to 4 are missing"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, _ := threeShells(t)
				c.do(r)
				r.wantProblems(c.want...)
			})
		})
	}
}

func TestTheAuditLogAndTheDaemonShowAnIndexThatAgreesWithItself(t *testing.T) {
	for want, edit := range map[string]func(*rig){
		"at the end of the index: the entries 5 to 6 are missing": func(r *rig) {
			r.editIndex(func(l []string) []string { return l[:4] })
			must(r.t, os.Remove(r.path("id-003.cast")))
		},
		"entry 6 is not the one that": func(r *rig) {
			r.editIndex(func(l []string) []string { return append(l[:5], strings.Replace(l[5], "ann", "bob", 1)) })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, auditLog := threeShells(t)
			report, err := r.Verify(t.Context(), strings.NewReader(auditLog), strings.NewReader(auditLog))
			must(t, err)
			equal(t, []any{report.Checked, report.Anchored, report.Problems, strings.Contains(auditLog, report.Head)}, []any{3, 3, []string(nil), true})

			edit(r)
			r.wantProblems()
			report, err = r.Verify(t.Context())
			must(t, err)
			wantProblems(t, report, want)
			report, err = verifyOne(t.Context(), r.path(), strings.NewReader(auditLog))
			must(t, err)
			wantProblems(t, report, want)
		})
	}
}

func TestAnIndexThatWasCutShortAndGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, auditLog := threeShells(t)
		r.editIndex(func(l []string) []string { return l[:4] })
		must(t, os.Remove(r.path("id-003.cast")))
		auditLog += auditEvent(r.path(), r.restart().run("later").Chain)
		report, err := verifyOne(t.Context(), r.path(), strings.NewReader(auditLog))
		must(t, err)
		wantProblems(t, report, "two different entries 6", "entry 6 is not the one that the audit log has")
	})
}

func TestEachDirectoryOfAHostHasItsOwnChain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first, auditLog := threeShells(t)
		second := newRig(t, Config{})
		auditLog += auditEvent(second.path(), second.run("other output").Chain)
		verify := func(r *rig) Report {
			report, err := verifyOne(t.Context(), r.path(), strings.NewReader(auditLog))
			must(t, err)
			return report
		}
		report := verify(second)
		wantProblems(t, report)
		equal(t, []any{report.Anchored, report.Notes}, []any{1, []string{fmt.Sprintf("not compared: what the audit log says of the other directory %q", first.path())}})

		copied := newRig(t, Config{})
		must(t, os.CopyFS(copied.path(), os.DirFS(first.path())))
		wantProblems(t, verify(copied))
		copied.editIndex(func(l []string) []string { return l[:5] })
		wantProblems(t, verify(copied), "at the end of the index: entry 6 is missing")

		first.Close()
		must(t, os.RemoveAll(first.path()))
		anew := newRig(t, first.config)
		anew.run("as if nothing had been")
		wantProblems(t, verify(anew), "entry 2 is not the one that the audit log has", "the entries 3 to 6 are missing")
	})
}

func TestARemovalWithoutAnAuditEventIsNamed(t *testing.T) {
	r := newRig(t, Config{MaxTotalBytes: 10_000})
	r.run(strings.Repeat("x", 6000))
	r.run(strings.Repeat("x", 6000))
	r.Close()
	for auditLog, want := range map[string]bool{"": true, auditEvent(r.path(), r.noticed[0].Chain): false} {
		report, err := verifyOne(t.Context(), r.path(), strings.NewReader(auditLog))
		must(t, err)
		equal(t, strings.Contains(fmt.Sprint(report.Notes), "removed without an event in these audit logs: 1"), want)
	}
}

func TestVerifyThatCannotBeDone(t *testing.T) {
	r := newRig(t, Config{})
	_, err := verifyOne(t.Context(), r.path())
	wantError(t, err, r.path())
	_, err = List(r.path(), Filter{})
	wantError(t, err, r.path())
	r.run("")
	_, err = verifyOne(t.Context(), r.path(), iotest.ErrReader(errors.New("broken")))
	wantError(t, err, "read the audit log: broken")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = verifyOne(ctx, r.path())
	wantError(t, err, "canceled")
	r.Configure(Config{})
	_, err = r.Verify(t.Context())
	wantError(t, err, "is not set")
}

func TestAReportIsBounded(t *testing.T) {
	r := newRig(t, Config{})
	r.run("")
	r.editIndex(func(l []string) []string { return append(l, strings.Repeat("x\n", maxProblems+5)) })
	report, err := verifyOne(t.Context(), r.path())
	must(t, err)
	equal(t, report.Problems[maxProblems:], []string{"and 5 more problems"})
}

func TestTheNextProcessClosesWhatACrashHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		c, lost := r.open(v5), r.open(v5)
		c.send(stdout, "the last words")
		must(t, os.Remove(lost.file.f.Name()))
		r.editIndex(func(l []string) []string { return append(l, `{"version":1,"num`) })
		equal(t, r.wantProblems().Notes, []string{"not checked, because the index has no end for them: id-001, id-002"})

		r = r.restart()
		r.run("the chain goes on")
		equal(t, r.wantProblems("id-002.cast is missing").Checked, 2)
		all, err := List(r.path(), Filter{ID: "id-001"})
		must(t, err)
		equal(t, []any{all[0].EndedBy, all[0].Bytes}, []any{EndedByCrash, int64(len(c.content()))})
		c.wantEvents("o the last words")
		equal(t, []any{len(r.noticed), *r.noticed[0].Closed}, []any{2, all[0]})
		equal(t, r.results(), map[string]uint64{"failed": 2, "complete": 1})
	})
}

func TestList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, begin := newRig(t, Config{}), time.Now()
		r.open(v5, func(r *Request) { r.Client, r.Person = "ci", "" })
		for hour := range 6 {
			c := r.open(v5, func(r *Request) { r.Pod = fmt.Sprint("web-", hour%2) })
			time.Sleep(time.Hour)
			c.Close(Outcome{})
		}
		for want, f := range map[string]Filter{
			"1234567": {},
			"234567":  {Client: "dev", Person: "ann", Cluster: "prod", Namespace: "shop", ID: "id-"},
			"357":     {Pod: "web-1"},
			"7":       {Limit: 1},
			"145":     {Since: begin.Add(150 * time.Minute), Until: begin.Add(210 * time.Minute)},
			"":        {Person: "an"},
		} {
			equal(t, strings.ReplaceAll(strings.Join(r.listed(f), ""), "id-00", ""), want)
		}
	})
}

// testdata/version1 is a directory in the first format, which every release must read. It must never change.
func TestVersion1StaysReadable(t *testing.T) {
	r := newRig(t, Config{})
	must(t, os.CopyFS(r.path(), os.DirFS("testdata/version1")))
	all, err := List(r.path(), Filter{})
	must(t, err)
	var got []string
	for _, s := range all {
		got = append(got, fmt.Sprint(s.File(), " ", s.title(), " ", s.Command, " ", s.Streams["stdout"].Bytes, " ", s.ExitCode != nil))
	}
	equal(t, got, []string{
		"id-003.cast dev/ann in shop/web-0 of prod [sh] 9 true",
		"id-004.cast.enc dev/ann in shop/web-0 of prod [sh] 9 true",
		"id-005.cast dev/ann in shop/web-0 of prod [sh] 0 false",
	})
	encrypted, err := os.ReadFile(r.path(all[1].File()))
	must(t, err)
	plain, err := decrypted(string(encrypted), keyOfVersion1(t))
	must(t, err)
	equal(t, eventsOf(t, plain), []string{"r 120x40", "o héllo\r\n$", "m exit status 3"})

	r.begun = 5
	r.run("a later release goes on")
	equal(t, r.wantProblems().Checked, 4)
}

func keyOfVersion1(t *testing.T) age.Identity {
	text, err := os.ReadFile("testdata/version1.key")
	must(t, err)
	keys, err := age.ParseIdentities(bytes.NewReader(text))
	must(t, err)
	return keys[0]
}

// Else a crash of the host leaves an audit event whose entry the index has lost.
func TestAnEntryIsSyncedBeforeTheAuditLogHasIt(t *testing.T) {
	r := newRig(t, Config{})
	chain := r.run("").Chain
	equal(t, []any{chain != "", r.settings.Load().directory.index.unsynced}, []any{true, []string(nil)})
}

// verifyOne is [VerifyAll] for one directory, whose report also gets the notes about the audit logs.
func verifyOne(ctx context.Context, dir string, auditLogs ...io.Reader) (Report, error) {
	reports, notes, err := VerifyAll(ctx, []string{dir}, auditLogs...)
	if err != nil {
		return Report{}, err
	}
	reports[0].Notes = append(notes, reports[0].Notes...)
	return reports[0], nil
}
