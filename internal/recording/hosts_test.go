package recording

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneAuditLogOfHostsWithTheSamePath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newRig(t, Config{}), newRig(t, Config{})
		a.Host, b.Host = "a", "b"
		var auditLog string
		for _, r := range []*rig{a, b, b} {
			auditLog += strings.Replace(auditEvent(a.path(), r.run("output").Chain), `:{`, fmt.Sprintf(`:{%q:%q,`, annotationHost, r.Host), 1)
		}
		report, err := a.Verify(t.Context(), strings.NewReader(auditLog))
		must(t, err)
		wantProblems(t, report)
		equal(t, report.Notes, []string{fmt.Sprintf(`not compared: what the audit log says of the other directory %q of host "b"`, a.path())})

		b.editIndex(func(l []string) []string { return l[:3] })
		reports, notes, err := VerifyAll(t.Context(), []string{a.path(), b.path()}, strings.NewReader(auditLog))
		must(t, err)
		equal(t, []any{reports[0].Anchored, notes}, []any{1, []string(nil)})
		wantProblems(t, reports[0])
		wantProblems(t, reports[1], "entry 4 is missing")

		a.editIndex(func(l []string) []string { return append(l[:1], strings.Replace(l[1], `"host":"a"`, `"host":"c"`, 1)) })
		report, err = verifyOne(t.Context(), a.path(), strings.NewReader(auditLog))
		must(t, err)
		if !strings.Contains(fmt.Sprint(report.Problems), "entry 2 is not the one that the audit log has") {
			t.Errorf("an index that names another host: %q", report.Problems)
		}
	})
}

func TestAnIndexThatWasCutBackToTheEntriesOfV020(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Config{})
		auditLog := auditEvent(r.path(), r.run("before the upgrade").Chain)
		r.Host = "a"
		removed := r.run("after the upgrade")
		auditLog += strings.Replace(auditEvent(r.path(), removed.Chain), `:{`, fmt.Sprintf(`:{%q:"a",`, annotationHost), 1)
		r.editIndex(func(l []string) []string { return l[:2] })
		must(t, os.Remove(r.path(removed.File())))
		report, err := verifyOne(t.Context(), r.path(), strings.NewReader(auditLog))
		must(t, err)
		wantProblems(t, report, "missing")
	})
}

func TestACopyKeepsWhatRetentionHasRemoved(t *testing.T) {
	r := newRig(t, Config{MaxTotalBytes: 10_000})
	first := r.run(strings.Repeat("x", 6000))
	content, err := os.ReadFile(r.path(first.File()))
	must(t, err)
	r.run(strings.Repeat("x", 6000))
	r.Close()
	equal(t, r.listed(Filter{}), []string{"id-002"})
	must(t, os.WriteFile(r.path(first.File()), content, 0o600))
	equal(t, r.listed(Filter{}), []string{"id-001", "id-002"})
	equal(t, r.wantProblems().Checked, 2)
	must(t, os.Truncate(r.path(first.File()), 10))
	r.wantProblems("id-001.cast was changed")
}

func TestABundleHasEachRecordingOrWhyNot(t *testing.T) {
	r := newRig(t, Config{})
	var stored []Stored
	for range 3 {
		stored = append(stored, Stored{r.run("output").Session, r.path()})
	}
	must(t, os.Rename(r.path("id-001.cast"), r.path("stray.cast")))
	must(t, errors.Join(os.Remove(r.path("id-002.cast")), os.Symlink("stray.cast", r.path("id-002.cast"))))
	unindexed, err := Unindexed(r.path(), time.Time{})
	must(t, err)
	bundle := NewBundle(stored, unindexed)
	defer bundle.Close()
	reader, err := ReadBundle(bundle)
	must(t, err)
	equal(t, reader.Unindexed, []string{r.path("stray.cast")})
	for _, want := range []string{"is missing", "not a regular file", `"o","output"`} {
		entry, content, err := reader.Next()
		must(t, err)
		if text, _ := io.ReadAll(content); !strings.Contains(entry.Error+string(text), want) {
			t.Errorf("%+v with %q, want %q", entry, text, want)
		}
	}
	if _, _, err := reader.Next(); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
}
