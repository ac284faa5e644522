package revocable

import (
	"slices"
	"testing"
)

func TestTheStoredFormOfWhatAHostLearns(t *testing.T) {
	const stored = "unixUser:ann subject:9ab61906818a5b4f subject:a795c44923c65e6a uid:1001 uid:1001#job match:1f2e settled"
	entries := []Entry{
		{Source: FromUnixUser, Name: "ann"},
		SubjectEntry("https://corp", "7#web", ""), SubjectEntry("https://corp", "7", "web"),
		UIDEntry(1001, ""), UIDEntry(1001, "job"),
	}
	open := WithMatches(Record("").With(entries...), []string{"1f2e", "1f2e"})
	r := Settled(open)
	if r != stored || !slices.Equal(r.Entries(), entries) {
		t.Errorf("%q has the entries %+v", r, r.Entries())
	}
	if !slices.Equal(Matches(r), []string{"1f2e"}) || !IsSettled(r) || IsSettled(open) || !slices.Equal(Accounts(r), []string{"ann"}) {
		t.Errorf("%q has the matches %q and the accounts %q", r, Matches(r), Accounts(r))
	}
	if got := slices.DeleteFunc(r.Entries(), IsLearned); !slices.Equal(got, entries[:1]) {
		t.Errorf("from the configuration are %+v", got)
	}
}
