//go:build slow

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
)

func TestShellsCheckTheirOutput(t *testing.T) {
	for name, tc := range map[string]struct {
		handler http.Handler
		keys    string
		wrong   string // part of the error
	}{
		"right":        {withToken(originHandler()), wholeInput, ""},
		"other output": {withToken(originHandler()), firstKey + "x", "wrong output at byte 1"},
		"refused":      {originHandler(), wholeInput, "ended after 0 of 1 bytes"},
	} {
		for _, spdy := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, SPDY %t", name, spdy), func(t *testing.T) {
				server := httptest.NewServer(tc.handler)
				defer server.Close()
				s, err := openShell(t.Context(), &rest.Config{Host: server.URL}, spdy)
				for i := 0; err == nil && i < len(tc.keys); i++ {
					err = s.press(tc.keys[i])
				}
				if err == nil {
					err = s.exit()
				}
				if (err == nil) != (tc.wrong == "") || !strings.Contains(fmt.Sprint(err), tc.wrong) {
					t.Errorf("error %v, want %q", err, tc.wrong)
				}
			})
		}
	}
}

func TestARecordingMustHaveAllOutput(t *testing.T) {
	s := shellSetup{directory: t.TempDir()}
	for _, missing := range []int{0, 1} {
		event, err := json.Marshal([]any{0.1, "o", string(transcript()[missing:])})
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(s.directory, "a.cast"), fmt.Appendf(nil, "{\"version\":2}\n[0,\"r\",\"120x40\"]\n%s\n", event), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := s.replay("a.cast"); (err == nil) != (missing == 0) {
			t.Errorf("%d bytes are missing: error %v", missing, err)
		}
	}
}
