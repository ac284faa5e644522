package observe

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/recording"
)

func TestEventsAboutRecordings(t *testing.T) {
	file := filepath.Join(t.TempDir(), "audit")
	log, err := audit.Open(audit.Config{File: file}, audit.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	Recordings(log, recording.Notice{Directory: "/d", Chain: "2:ab", Closed: &recording.Session{ID: "id", SHA256: "cd", Failure: "crash"}})
	Recordings(log, recording.Notice{Directory: "/d", Chain: "3:ef", Removed: 7})
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`"auditID":"id","stage":"ResponseComplete","requestURI":"/d","verb":"close","user":{"username":"kuberelay"}`,
		`"kuberelay/recording-chain":"2:ab","kuberelay/recording":"id.cast","kuberelay/recording-sha256":"cd","kuberelay/recording-failure":"crash"}`,
		`"verb":"remove"`,
		`{"kuberelay/recording-directory":"/d","kuberelay/recording-chain":"3:ef","kuberelay/recordings-removed":"7"}`,
	} {
		if !strings.Contains(string(got), want) {
			t.Errorf("the log lacks %s:\n%s", want, got)
		}
	}
}
